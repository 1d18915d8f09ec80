<!-- @component Chooses a version that is not withdrawn. A caller who may not list versions types one. -->
<script lang="ts">
  import TextField from "../components/TextField.svelte";
  import { resource } from "../lib/resource.svelte";
  import { can } from "../lib/session.svelte";
  import { latest, loadWorkflows, versionLabel } from "../pages/workflows/load";

  interface Props {
    workflow: string;
    value: string;
    /** The version that the executions have now. */
    current?: string;
    /** If true, the latest version is preselected. Otherwise the empty value keeps the current one. */
    required?: boolean;
  }

  let { workflow, value = $bindable(), current, required = false }: Props = $props();
  const id = $props.id();
  const workflows = resource(loadWorkflows);
  const versions = $derived(workflows.data?.get(workflow) ?? []);
  const choices = $derived(versions.filter(({ version, withdrawn_at_ms }) => !withdrawn_at_ms && version !== current));
  const label = $derived(required ? "Target version" : "Version");
  const placeholder = $derived(required ? "Choose a version" : `Keep ${current ?? "the current version"}`);

  $effect(() => {
    if (required && !value && choices.includes(latest(versions))) value = latest(versions).version;
  });
</script>

{#if !can("list") || workflows.error}
  <TextField {label} {placeholder} {required} hint="A version, or “latest”." bind:value />
{:else}
  <div class="field">
    <label for={id}>{label}</label>
    <select {id} {required} bind:value>
      <option value="" disabled={required}>{placeholder}</option>
      {#each choices as choice (choice.version)}
        <option value={choice.version}>{versionLabel(choice, versions)}</option>
      {/each}
    </select>
    {#if required && workflows.data && !choices.length}
      <small>There is no other version. Deploy or reinstate one first.</small>
    {/if}
  </div>
{/if}
