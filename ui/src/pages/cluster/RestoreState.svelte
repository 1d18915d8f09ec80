<!-- @component The state of the cluster's restore, if it had one. -->
<script lang="ts">
  import Card from "../../components/Card.svelte";
  import Banner from "../../components/Banner.svelte";
  import Status from "../../components/Status.svelte";
  import Time from "../../components/Time.svelte";
  import { get } from "../../lib/api";
  import { formatBytes } from "../../lib/format";
  import { resource } from "../../lib/resource.svelte";
  import type { Restore } from "../../lib/schemas";
  import { canCall } from "../../lib/session.svelte";
  import ResumeDialog from "./ResumeDialog.svelte";
  import ResumeReport from "./ResumeReport.svelte";

  const current = resource((signal) => get<Restore>("cluster/restore", {}, signal), { intervalMs: 5000 });
  const restore = $derived(current.data);
  let resuming = $state(false);
</script>

{#if restore?.status === "RESUMED"}
  <p class="muted">Restored to <Time ms={restore.time_ms} /> from backup <code>{restore.backup_id}</code>.</p>
  {#if restore.resume}
    <details>
      <summary>Resumed <Time ms={restore.resumed_at_ms} /></summary>
      <ResumeReport report={restore.resume} />
    </details>
  {/if}
{:else if restore && restore.status !== "NONE"}
  <Card title="Restore">
    {#snippet actions()}
      {#if restore.status === "PAUSED" && canCall("resumeCluster")}
        <button class="button primary" onclick={() => (resuming = true)}>Resume cluster</button>
      {/if}
    {/snippet}
    <div class="card-body stack">
      {#if restore.error}
        <Banner tone="danger"><p class="sentence">{restore.error}</p></Banner>
      {:else if restore.status === "PAUSED"}
        <Banner tone="warning">No task, timer or schedule runs until an administrator resumes the cluster.</Banner>
      {/if}
      <dl class="facts">
        <dt>Status</dt>
        <dd><Status status={restore.status} /></dd>
        <dt>Restore point</dt>
        <dd><Time ms={restore.time_ms} /></dd>
        <dt>Backup</dt>
        <dd class="mono">{restore.backup_id ?? "–"}</dd>
        <dt>Source cluster</dt>
        <dd class="mono">{restore.source_cluster ?? "–"}</dd>
        {#if restore.groups}
          <dt>Progress</dt>
          <dd>{restore.groups_done ?? 0} of {restore.groups} groups, {formatBytes(restore.bytes ?? 0)}</dd>
        {/if}
      </dl>
    </div>
  </Card>
{/if}
{#if resuming}<ResumeDialog onchange={current.refresh} onclose={() => (resuming = false)} />{/if}
