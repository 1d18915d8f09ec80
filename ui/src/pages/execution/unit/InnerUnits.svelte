<!-- @component The units of a step or below a key prefix, failed and open ones first. -->
<script lang="ts">
  import Loaded from "../../../components/Loaded.svelte";
  import type { SearchUnitsResponse } from "../../../lib/schemas";
  import { getRun } from "../run.svelte";
  import UnitList from "./UnitList.svelte";

  let { step, prefix }: { step?: string; prefix?: string } = $props();
  const run = getRun();
  const page = run.watch((signal) => run.get<SearchUnitsResponse>("units:search", { step, prefix, limit: 10 }, signal));
</script>

<Loaded resource={page}>
  {#if page.data?.units?.length}
    <section>
      <h3>Units</h3>
      <UnitList units={page.data.units} total={page.data.total} />
    </section>
  {/if}
</Loaded>
