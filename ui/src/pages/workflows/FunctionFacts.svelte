<!-- @component The declaration of a function. -->
<script lang="ts">
  import type { WorkflowDocument } from "../../graph/document";

  const USES = {
    tasks: "Tasks",
    workflows: "Workflows",
    signals: "Awaits",
    keyed_signals: "Awaits by key",
    sends: "Sends",
  };

  let { document, name }: { document: WorkflowDocument; name: string } = $props();
  const declaration = $derived(document.functions?.[name]);
</script>

<p class="muted">A worker's code adds the steps of this function at run time. Open an execution to see them.</p>
<dl class="facts">
  <dt>Function</dt>
  <dd class="mono">{name} {declaration?.version}</dd>
  {#each Object.entries(USES) as [field, label] (field)}
    {const names = $derived(declaration?.uses?.[field])}
    {#if names?.length}<dt>{label}</dt>
      <dd class="mono">{names.join(", ")}</dd>{/if}
  {/each}
</dl>
