<!-- @component The values that the run's functions have published. -->
<script lang="ts">
  import Command from "../../../components/Command.svelte";
  import Loaded from "../../../components/Loaded.svelte";
  import { get } from "../../../lib/api";
  import { getRun } from "../run.svelte";
  import { publishedNames } from "./published";
  import QueryResult from "./QueryResult.svelte";

  const run = getRun();
  const load = publishedNames(run);
  const names = run.watch(load, () => run.steps.length);
</script>

<section class="card" aria-label="Published values">
  <div class="card-header"><h2>Published values</h2></div>
  <div class="card-body stack">
    <Loaded resource={names}>
      {#each names.data ?? [] as name (name)}
        <h3>{name}</h3>
        <QueryResult {name} load={(signal) => get(`${run.path}/queries/${name}`, {}, signal)} />
        <Command text={run.command("query", [], [name])} />
      {:else}
        <p class="muted">The function has published nothing. Its code does that with <code>ctx.publish</code>.</p>
      {/each}
    </Loaded>
  </div>
</section>
