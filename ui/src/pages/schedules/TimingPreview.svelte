<!-- @component The next times of an expression that is being typed. -->
<script lang="ts">
  import { send } from "../../lib/api";
  import { resource } from "../../lib/resource.svelte";
  import type { PreviewScheduleResponse } from "../../lib/schemas";
  import NextTimes from "./NextTimes.svelte";
  import type { Timing } from "./draft";

  const TYPING_PAUSE_MS = 350;

  let { timing }: { timing: Timing } = $props();

  const preview = resource(async (signal) => {
    const request = timing;
    if (!request.cron && !request.interval) return undefined;
    await new Promise((resolve) => setTimeout(resolve, TYPING_PAUSE_MS));
    signal.throwIfAborted();
    return {
      ...(await send<PreviewScheduleResponse>("POST", "schedules:preview", request)),
      timezone: request.timezone,
    };
  });
</script>

<div class="stack" aria-live="polite" aria-busy={preview.loading}>
  <h3>Next times</h3>
  {#if preview.error}
    <p class="sentence">{preview.error.message}</p>
  {:else if preview.data}
    <NextTimes preview={preview.data} />
  {:else}
    <p class="muted">Enter a cron expression or an interval to see its times.</p>
  {/if}
</div>

<style>
  div {
    --gap: 2px;
    gap: 6px;
    min-height: 9.75rem;
    padding: 10px 14px;
    border-radius: 6px;
    background: var(--surface-2);
    font-size: 0.8125rem;
  }
  h3 {
    font-size: inherit;
  }
  .sentence {
    color: var(--danger);
  }
</style>
