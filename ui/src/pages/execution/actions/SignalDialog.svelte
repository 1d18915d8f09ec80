<!-- @component Sends a signal, with a form from its schema. -->
<script lang="ts">
  import { untrack } from "svelte";
  import ActionDialog from "../../../components/ActionDialog.svelte";
  import Command from "../../../components/Command.svelte";
  import SchemaForm from "../../../form/SchemaForm.svelte";
  import { formatJson, jsonError, parseJson } from "../../../lib/json";
  import { getRun } from "../run.svelte";
  import CommandPreview from "./CommandPreview.svelte";
  import { perform } from "./perform";

  let { initial, onclose }: { initial?: string; onclose: () => void } = $props();
  const run = getRun();
  // One id for all submissions, so that repeating one after a lost response delivers the signal once.
  const dedupId = `ui-${crypto.getRandomValues(new Uint32Array(4)).join("-")}`;
  const schemas = $derived(run.document.data?.signals);
  let name = $state(untrack(() => initial ?? Object.keys(schemas ?? {}).at(0) ?? ""));
  let text = $state("{}");
  const payload = $derived(text.trim() || "{}");
  const isComplete = $derived(name && !jsonError(payload));

  async function onconfirm() {
    const route = `signals/${encodeURIComponent(name)}`;
    await perform(run, { route, body: parseJson(payload), query: { dedup_id: dedupId } }, `Sent the signal ${name}`);
  }
</script>

<ActionDialog title="Send a signal to {run.id}" confirm="Send signal" disabled={!name} {onconfirm} {onclose}>
  <label class="field">
    Signal
    {#if schemas}
      <select bind:value={name} onchange={() => (text = "{}")}>
        {#each Object.keys(schemas) as signal (signal)}<option>{signal}</option>{/each}
      </select>
    {:else}
      <input bind:value={name} />
    {/if}
  </label>
  {#key name}<SchemaForm label="Payload" schema={schemas?.[name]} bind:text />{/key}
  <CommandPreview request={isComplete ? { action: "signal", signal: name, payload: parseJson(payload) } : undefined} />
  <Command text={run.command("signal", name, jsonError(payload) ? payload : formatJson(parseJson(payload)))} />
</ActionDialog>
