<!-- @component The options of a migration, or of a redrive that may migrate. -->
<script lang="ts">
  import type { MigrationTarget } from "./target";
  import VersionField from "./VersionField.svelte";

  let {
    workflow,
    current,
    target = $bindable(),
  }: { workflow: string; current?: string; target: MigrationTarget } = $props();
</script>

<div class="field-grid">
  <VersionField {workflow} {current} required={!!target.at} bind:value={target.version} />
  {#if target.at}
    <label class="field">
      When
      <select bind:value={target.at}>
        <option value="now">Now, in place</option>
        <option value="next_run">At the next run</option>
      </select>
    </label>
  {/if}
</div>
{#if target.version && target.at !== "next_run"}
  <label class="row">
    <input type="checkbox" bind:checked={target.drop_compensations} />Allow dropping compensations of started work
  </label>
{/if}
{#if target.version && target.at === "now"}
  <label class="row">
    <input type="checkbox" bind:checked={target.update_queued_tasks} />Update tasks that wait for a worker or a limit
  </label>
{/if}
