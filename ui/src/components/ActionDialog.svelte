<!-- @component A modal form for one action. It closes on success, and keeps its input after an error. -->
<script lang="ts">
  import type { Snippet } from "svelte";
  import Dialog from "./Dialog.svelte";
  import ErrorBanner from "./ErrorBanner.svelte";

  interface Props {
    title: string;
    confirm: string;
    danger?: boolean;
    disabled?: boolean;
    wide?: boolean;
    onconfirm: () => Promise<unknown>;
    onclose: () => void;
    children: Snippet;
  }

  let { title, confirm, danger = false, disabled = false, wide, onconfirm, onclose, children }: Props = $props();
  let busy = $state(false);
  let error = $state.raw<unknown>();

  async function submit(event: SubmitEvent) {
    event.preventDefault();
    if (busy || disabled) return;
    busy = true;
    error = undefined;
    try {
      await onconfirm();
      onclose();
    } catch (failure) {
      error = failure;
    } finally {
      busy = false;
    }
  }
</script>

<Dialog {title} {wide} onclose={busy ? undefined : onclose}>
  <form onsubmit={submit}>
    <div class="dialog-body stack">{@render children()}</div>
    <div class="dialog-footer">
      {#if error}<ErrorBanner {error} />{/if}
      <div class="row">
        <span class="muted" role="status">{busy ? "Working…" : ""}</span>
        <button type="button" class="button" disabled={busy} onclick={() => onclose()}>Close</button>
        <button type="submit" class={["button primary", { danger }]} {disabled} aria-disabled={busy || undefined}>
          {confirm}
        </button>
      </div>
    </div>
  </form>
</Dialog>
