<!-- @component The run's units in the order in which they began, one page at a time. A function's form a tree. -->
<script lang="ts">
  import Loaded from "../../../components/Loaded.svelte";
  import type { SearchUnitsResponse } from "../../../lib/schemas";
  import Pager from "../Pager.svelte";
  import { getRun } from "../run.svelte";
  import { isRoutineActivation } from "../steps";
  import RowList from "./RowList.svelte";
  import { ORDERED_PAGE_SIZE as PAGE_SIZE } from "./rows";
  import type { Scale } from "./scale";
  import { buildTree } from "./tree";

  let { prefix, scale }: { prefix: string; scale: Scale } = $props();
  const run = getRun();
  let from = $state<number>();
  /** The offset until the user chooses one. A run that waits or has failed opens at its end. */
  let initialOffset = run.explanation.units?.length ? undefined : 0;

  async function search(offset: number, signal: AbortSignal) {
    const query = { prefix: prefix || undefined, chronological: true, offset, limit: PAGE_SIZE };
    const { units = [], total } = await run.get<SearchUnitsResponse>("units:search", query, signal);
    return { offset, units, total };
  }

  const page = run.watch(async (signal) => {
    const found = await search(from ? from - 1 : (initialOffset ?? 0), signal);
    if (initialOffset !== undefined) return found;
    initialOffset = found.total - found.units.length;
    return initialOffset ? search(initialOffset, signal) : found;
  });
  const entries = $derived(
    buildTree((page.data?.units ?? []).filter((unit) => prefix.includes(".@") || !isRoutineActivation(unit))),
  );
</script>

<Loaded resource={page}>
  {#snippet children({ offset, units, total })}
    {#key offset}<RowList {entries} {scale} />{/key}
    {#if total > units.length}
      <div class="card-footer">
        <Pager
          from={offset + 1}
          to={offset + units.length}
          {total}
          size={PAGE_SIZE}
          onchange={(next) => (from = next)}
        />
      </div>
    {/if}
  {/snippet}
</Loaded>
