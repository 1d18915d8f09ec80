<script lang="ts">
  import ActionDialog from "../../components/ActionDialog.svelte";
  import SchemaForm from "../../form/SchemaForm.svelte";
  import type { WorkflowDocument } from "../../graph/document";
  import { send } from "../../lib/api";
  import { parseJson } from "../../lib/json";
  import { href, navigate } from "../../lib/router.svelte";
  import { clock } from "../../lib/time.svelte";
  import { toast } from "../../lib/toast.svelte";

  let { document, onclose }: { document: WorkflowDocument; onclose: () => void } = $props();

  // The id is fixed when the dialog opens, so that a retry after a lost response starts no second execution.
  const suffix = crypto.getRandomValues(new BigUint64Array(1))[0].toString(36);
  const generatedId = $derived(`${document.name}-${suffix}`);
  let id = $state("");
  let text = $state("{}");
  let priority = $state(3);
  let fairnessKey = $state("");
  let startAt = $state("");

  async function onconfirm() {
    type Started = { execution_id: string; created?: boolean; warning?: string };
    const { execution_id, created, warning } = await send<Started>("POST", "executions", {
      workflow: document.name,
      version: document.version,
      execution_id: id.trim() || generatedId,
      input: parseJson(text.trim() || "{}"),
      priority,
      fairness_key: fairnessKey || undefined,
      start_at_ms: startAt ? Date.parse(clock.utc ? `${startAt}Z` : startAt) : undefined,
    });
    if (warning && id.trim()) toast(warning);
    toast(created ? `Started ${execution_id}.` : `${execution_id} had already been started.`);
    navigate(href(["executions", execution_id]));
  }
</script>

<ActionDialog title="Start {document.name} {document.version}" confirm="Start" {onconfirm} {onclose}>
  <label class="field">Execution id <input placeholder={generatedId} spellcheck="false" bind:value={id} /></label>
  <SchemaForm label="Input" schema={document.input} bind:text />
  <details>
    <summary>Priority and start time</summary>
    <div class="field-grid">
      <label class="field">
        Priority
        <select bind:value={priority}>
          {#each ["1 (highest)", "2", "3 (default)", "4", "5 (lowest)"] as label, index (label)}<option
              value={index + 1}
            >
              {label}
            </option>{/each}
        </select>
      </label>
      <label class="field">Fairness key <input bind:value={fairnessKey} /></label>
      <label class="field">
        Start at ({clock.utc ? "UTC" : "local time"})
        <input type="datetime-local" max="9999-01-01T00:00" bind:value={startAt} />
      </label>
    </div>
  </details>
</ActionDialog>

<style>
  .field-grid {
    margin-top: 8px;
  }
</style>
