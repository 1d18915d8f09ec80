<!-- @component Times that the node has computed, in the schedule's zone, with its warnings. -->
<script lang="ts">
  import Banner from "../../components/Banner.svelte";
  import Time from "../../components/Time.svelte";
  import type { PreviewScheduleResponse } from "../../lib/schemas";
  import { formatInZone } from "./labels";

  let { preview }: { preview: PreviewScheduleResponse & { timezone?: string } } = $props();
</script>

<ol>
  {#each preview.next_at_ms ?? [] as ms (ms)}
    <li class="row spread">
      <span class="mono">{formatInZone(ms, preview.timezone)}</span>
      <span class="muted" aria-live="off"><Time {ms} relative /></span>
    </li>
  {/each}
</ol>
{#each preview.warnings ?? [] as warning, index (index)}
  <Banner tone="warning"><p class="sentence">{warning}</p></Banner>
{/each}

<style>
  ol {
    display: grid;
    gap: var(--gap, 8px);
    padding: 0;
  }
</style>
