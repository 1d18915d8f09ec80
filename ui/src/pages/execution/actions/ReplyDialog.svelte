<!-- @component Waits for the reply to a signal that was accepted, and shows it. -->
<script lang="ts" module>
  export type SentSignal = { run: number; seq: number; dedup_id: string };
</script>

<script lang="ts">
  import Banner from "../../../components/Banner.svelte";
  import Dialog from "../../../components/Dialog.svelte";
  import ErrorBanner from "../../../components/ErrorBanner.svelte";
  import Message from "../../../components/Message.svelte";
  import Payload from "../../../components/Payload.svelte";
  import { get } from "../../../lib/api";
  import { resource } from "../../../lib/resource.svelte";
  import type { WaitReplyResponse } from "../../../lib/schemas";
  import { getRun } from "../run.svelte";

  /** Well below the timeout of a read. */
  const WAIT_MS = 10_000;

  let { name, sent, onclose }: { name: string; sent: SentSignal; onclose: () => void } = $props();
  const { path } = getRun();
  let hint = $state<string>();
  const result = resource(async (signal) => {
    let query = { ...sent, wait_ms: WAIT_MS };
    for (;;) {
      const response = await get<WaitReplyResponse>(`${path}/reply`, query, signal);
      if (response.status !== "pending") return response;
      hint = response.hint;
      query = { ...query, run: response.run, seq: response.seq };
    }
  });
</script>

<Dialog title="Reply to {name}" {onclose}>
  <div class="dialog-body stack" aria-live="polite">
    {#if result.data?.status === "replied"}
      <Payload name="reply" value={result.data.reply ?? null} />
    {:else if result.data}
      {const { reason = "", error_code, error_message } = $derived(result.data)}
      <Banner tone="warning">
        <strong>The signal was accepted, but got no reply.</strong>
        <p class="sentence">
          <Message text={reason} />
          {#if error_code && !reason.includes(error_code)}<code class="muted">({error_code})</code>{/if}
        </p>
        {#if error_message}<p>{error_message}</p>{/if}
      </Banner>
    {:else}
      <p>The signal was accepted. Closing this dialog does not withdraw it.</p>
      {#if result.error}
        <ErrorBanner error={result.error} onretry={result.refresh} />
      {:else}
        <p class="muted">Waiting for the reply…</p>
        {#if hint}<p class="sentence"><Message text={hint} /></p>{/if}
      {/if}
    {/if}
  </div>
  <div class="dialog-footer">
    <div class="row"><button class="button" onclick={onclose}>Close</button></div>
  </div>
</Dialog>
