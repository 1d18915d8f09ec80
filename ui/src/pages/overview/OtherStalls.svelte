<!-- @component Stalled work that belongs to no unfinished execution. -->
<script lang="ts">
  import Card from "../../components/Card.svelte";
  import Time from "../../components/Time.svelte";
  import { href } from "../../lib/router.svelte";
  import type { StalledWork } from "../../lib/schemas";

  const PAGES: Record<string, string | undefined> = { schedule: "schedules", execution: "executions", limit: "limits" };

  let { stalls }: { stalls: StalledWork[] } = $props();
</script>

<Card title="Stalled schedules and messages">
  <div class="card-body stack">
    {#each stalls as stall (stall)}
      {const page = $derived(PAGES[stall.kind])}
      <p>
        The {stall.kind}
        {#if page}<a href={href([page, stall.id])}>{stall.id}</a>{:else}<code>{stall.id}</code>{/if}
        {stall.workflow ? `of ${stall.workflow}` : ""} stalled <Time ms={stall.since_ms} />. {stall.message}.
      </p>
    {/each}
    <p class="muted">
      Look for a missing node, a full disk or a stuck receiver. The work continues once the cause is gone.
    </p>
  </div>
</Card>
