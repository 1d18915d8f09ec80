<!-- @component The workflow's graph with the run's statuses. It shares its selection with the timeline. -->
<script lang="ts">
  import Loaded from "../../../components/Loaded.svelte";
  import Graph from "../../../graph/Graph.svelte";
  import { canCall } from "../../../lib/session.svelte";
  import { getRun } from "../run.svelte";
  import { selection, selectStep } from "../selection.svelte";
  import { functionOf, graphMarks } from "../steps";

  const run = getRun();
  const onselect = (step: string) => selectStep(run.steps.find((started) => started.step === step) ?? { step });
</script>

<!-- One box says nothing that the timeline does not. -->
{#if canCall("workflow") && (run.definitions.size > 1 || run.document.error)}
  <section class="card">
    <div class="card-header"><h2>Graph</h2></div>
    <Loaded resource={run.document}>
      {#if run.document.data}<Graph
          document={run.document.data}
          marks={graphMarks(run.steps)}
          selected={functionOf(selection.step ?? "", run.definitions) ?? selection.step}
          {onselect}
        />{/if}
    </Loaded>
  </section>
{/if}
