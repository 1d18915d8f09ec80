<script lang="ts">
  import type { Timing } from "./draft";

  let { timing }: { timing: Timing } = $props();
</script>

{#if timing.cron}
  <code>{timing.cron}</code> <span class="muted">in {timing.timezone ?? "UTC"}</span>
{:else}
  Every {timing.interval}
{/if}
