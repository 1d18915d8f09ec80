<!-- @component The run's steps over time, with a search for units. -->
<script lang="ts">
  import { untrack } from "svelte";
  import { SvelteSet } from "svelte/reactivity";
  import Empty from "../../../components/Empty.svelte";
  import ErrorBanner from "../../../components/ErrorBanner.svelte";
  import { route, setQuery } from "../../../lib/router.svelte";
  import type { SearchUnitsResponse } from "../../../lib/schemas";
  import { getRun } from "../run.svelte";
  import { selection } from "../selection.svelte";
  import { busyIntervals } from "./activity";
  import Annotations from "./Annotations.svelte";
  import Legend from "./Legend.svelte";
  import OrderedUnits from "./OrderedUnits.svelte";
  import RowList from "./RowList.svelte";
  import { buildEntries, listId, readsBestInOrder, rowCount, type Entry } from "./rows";
  import { buildScale, type Interval } from "./scale";

  const run = getRun();
  const opened = new SvelteSet<string>();
  let fold = $state(true);
  let search = $state("");
  const view = $derived(route.query.get("view"));
  const inOrder = $derived(view ? view === "order" : readsBestInOrder(run.steps, run.definitions));
  const prefix = $derived(search.trim());
  const matches = run.watch(async (signal): Promise<Entry | undefined> => {
    if (!prefix) return undefined;
    const query = { prefix };
    const { total } = await run.get<SearchUnitsResponse>("units:search", { ...query, limit: 1 }, signal);
    return { kind: "units", id: listId(query), size: total, depth: 0 };
  });
  const entries = $derived(matches.data ? [matches.data] : buildEntries(run.steps, opened));
  const range: Interval = $derived([run.summary.created_at_ms, run.endMs]);
  const folded = $derived(buildScale(range, busyIntervals(run.explanation, run.definitions)));
  const scale = $derived(fold ? folded : buildScale(range, [range]));

  // Selecting an element opens its fan-out.
  $effect(() => {
    const { unit, step: name } = selection;
    untrack(() => {
      const entry = entries.find(({ id }) => id === name);
      if (unit && entry?.kind === "step" && entry.step.unit?.key !== unit) opened.add(entry.id);
    });
  });
</script>

<section class="card">
  <div class="card-header">
    <h2>Steps</h2>
    <div class="row controls">
      {#if opened.size && !inOrder}<button class="button small" onclick={() => opened.clear()}>
          Collapse all
        </button>{/if}
      {#if folded.some((span) => span.folded)}<label class="row">
          <input type="checkbox" bind:checked={fold} />Fold idle time
        </label>{/if}
      <label class="row">
        <input
          type="checkbox"
          checked={!inOrder}
          onchange={() => setQuery({ view: inOrder ? "steps" : "order" }, { replace: true })}
        />Group by step
      </label>
      <input
        type="search"
        aria-label="Find units by key"
        placeholder="Find units by key"
        spellcheck="false"
        bind:value={search}
      />
    </div>
  </div>
  {#if matches.error}<ErrorBanner error={matches.error} onretry={matches.refresh} />{/if}
  {#if rowCount(entries) && inOrder}
    {#key prefix}<OrderedUnits {prefix} {scale} />{/key}
  {:else if rowCount(entries)}
    {#key matches.data?.id}<RowList {entries} {scale} {opened} />{/key}
  {:else if matches.data}
    <Empty title="No matching units">Enter the beginning of a key, such as <code>ship[12]</code>.</Empty>
  {:else}
    <Empty title="No step has started">
      {run.summary.finished_at_ms ? "The history shows how the run ended." : "Steps appear here as they start."}
    </Empty>
  {/if}
  <Annotations />
  {#if rowCount(entries)}<Legend />{/if}
</section>

<style>
  .controls {
    column-gap: 16px;
    font-size: 0.8125rem;
  }
  [type="search"] {
    min-height: 28px;
    padding-block: 2px;
  }
</style>
