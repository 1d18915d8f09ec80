<!-- A bulk action: shows a dry run, asks for a reason, then opens the progress of the batch. -->
<script lang="ts">
  import { onMount, untrack } from "svelte";
  import ActionDialog from "../components/ActionDialog.svelte";
  import JsonField from "../components/JsonField.svelte";
  import Banner from "../components/Banner.svelte";
  import { ApiError, send } from "../lib/api";
  import { parseJson } from "../lib/json";
  import { href, navigate } from "../lib/router.svelte";
  import { ACTIONS, executionCount } from "./actions";
  import { dryRun, type BulkRequest, type Preview } from "./preview";
  import PreviewSummary from "./PreviewSummary.svelte";

  let { request, onclose }: { request: BulkRequest; onclose: () => void } = $props();

  // The dialog keeps its first request and never polls, so the set cannot change after the user has seen it.
  const { action, target, force: initialForce = false } = untrack(() => request);
  const { label, effect, danger } = ACTIONS[action];

  let preview = $state.raw<Preview>();
  let previewError = $state<string>();
  let outcomeUnknown = $state(false);
  let note = $state("");
  let force = $state(initialForce);
  let signal = $state("");
  let payload = $state("{}");
  const ids = $derived(preview?.execution_ids ?? []);

  async function load() {
    previewError = undefined;
    try {
      preview = await dryRun({ action, target });
    } catch (error) {
      previewError = (error as Error).message;
    }
  }
  onMount(load);

  async function onconfirm() {
    const body = {
      action,
      execution_ids: ids,
      note: note.trim(),
      ...(action === "cancel" && { reason: note.trim(), force }),
      ...(action === "signal" && { signal: signal.trim(), payload: parseJson(payload.trim() || "{}") }),
    };
    try {
      const { batch_id } = await send<{ batch_id: string }>("POST", "executions:batch", body);
      navigate(href(["batches", batch_id]));
    } catch (error) {
      const refused =
        error instanceof ApiError && ((error.status >= 400 && error.status < 500) || error.code === "NO_LEADER");
      outcomeUnknown ||= !refused;
      throw error;
    }
  }
</script>

<ActionDialog
  title="{label} executions"
  confirm={preview ? `${label} ${executionCount(ids.length)}` : label}
  {danger}
  disabled={ids.length === 0}
  {onconfirm}
  {onclose}
>
  <p>{force ? "The executions end immediately, and nothing is compensated. This cannot be undone." : effect}</p>
  {#if preview}
    <PreviewSummary {preview} {target} />
  {:else if previewError}
    <Banner tone="danger">
      The dry run failed: {previewError}
      <button type="button" class="button small" onclick={load}>Try again</button>
    </Banner>
  {:else}
    <p class="muted" role="status">Dry run: finding the executions…</p>
  {/if}
  {#if action === "signal"}
    <label class="field">Signal name <input type="text" required bind:value={signal} /></label>
    <JsonField label="Payload" bind:text={payload} />
  {/if}
  <label class="field">
    Reason (required)
    <input
      type="text"
      required
      pattern=".*\S.*"
      maxlength="1000"
      placeholder="Stored with the batch, for other operators"
      bind:value={note}
    />
  </label>
  {#if action === "cancel"}
    <label class="row"><input type="checkbox" bind:checked={force} /> Force: end without compensation</label>
  {/if}
  {#if outcomeUnknown}
    <Banner tone="warning">
      The batch may have started. Check <a href={href(["batches"])}>Batches</a> first, because another try starts a second
      one.
    </Banner>
  {/if}
</ActionDialog>
