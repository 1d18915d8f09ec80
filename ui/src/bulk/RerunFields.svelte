<!-- @component The step and the version of a bulk rerun. -->
<script lang="ts">
  import TextField from "../components/TextField.svelte";
  import { resource } from "../lib/resource.svelte";
  import VersionField from "../migration/VersionField.svelte";
  import { loadWorkflows } from "../pages/workflows/load";

  let {
    workflow,
    step = $bindable(),
    version = $bindable(),
  }: { workflow?: string; step: string; version: string } = $props();
  const workflows = resource(loadWorkflows);
  const suggestions = $derived([...new Set(workflows.data?.get(workflow ?? "")?.flatMap(({ steps }) => steps))]);
</script>

<div class="field-grid">
  <TextField label="From step" required {suggestions} bind:value={step} />
  {#if workflow}<VersionField {workflow} bind:value={version} />{/if}
</div>
