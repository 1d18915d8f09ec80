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

{#if canCall("workflow")}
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
