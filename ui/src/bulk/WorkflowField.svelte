<!-- @component Narrows a migration to one workflow. -->
<script lang="ts">
  import Loaded from "../components/Loaded.svelte";
  import { resource } from "../lib/resource.svelte";
  import { loadWorkflows } from "../pages/workflows/load";

  let { names, onchange }: { names?: string[]; onchange: (name: string) => void } = $props();
  const workflows = resource(loadWorkflows);
</script>

<Loaded resource={workflows}>
  <label class="field">
    Workflow
    <select required onchange={(event) => onchange(event.currentTarget.value)}>
      <option value="" disabled selected>Choose a workflow</option>
      {#each new Set(names ?? workflows.data?.keys()) as name (name)}<option>{name}</option>{/each}
    </select>
    <small>Executions of other workflows stay as they are.</small>
  </label>
</Loaded>
