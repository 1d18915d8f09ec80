<!-- @component Resumes a restored cluster, after showing the work that then starts. -->
<script lang="ts">
  import ActionDialog from "../../components/ActionDialog.svelte";
  import Loaded from "../../components/Loaded.svelte";
  import Banner from "../../components/Banner.svelte";
  import { send } from "../../lib/api";
  import { formatCount } from "../../lib/format";
  import { resource } from "../../lib/resource.svelte";
  import type { PendingWork } from "../../lib/schemas";
  import { toast } from "../../lib/toast.svelte";

  const WORK = {
    overdue_timers: "Timers that fire",
    overdue_timeouts: "Timeouts that fail work",
    tasks_in_flight: "Tasks that may run again",
    overdue_schedules: "Schedules that are due",
  };

  let { onchange, onclose }: { onchange: () => void; onclose: () => void } = $props();
  let confirmed = $state(false);
  const dryRun = resource(() =>
    send<Record<string, PendingWork | undefined>>("POST", "cluster/resume", { dry_run: true }),
  );

  async function resume() {
    await send("POST", "cluster/resume", {});
    toast("Cluster resumed.");
    onchange();
  }
</script>

<ActionDialog
  title="Resume the cluster"
  confirm="Resume cluster"
  danger
  disabled={!dryRun.data || !confirmed}
  onconfirm={resume}
  {onclose}
>
  <Banner tone="warning">
    <strong>This cannot be undone.</strong> Work done after the restore point runs again, and calls real services.
  </Banner>
  <Loaded resource={dryRun}>
    {#snippet children(pending)}
      <dl class="facts">
        {#each Object.entries(WORK) as [kind, label] (kind)}
          <dt>{label}</dt>
          <dd>
            <strong>{formatCount(pending[kind]?.count ?? 0)}</strong>
            {#if pending[kind]?.examples?.length}<small class="muted">
                such as {pending[kind].examples.join(", ")}
              </small>{/if}
          </dd>
        {/each}
      </dl>
    {/snippet}
  </Loaded>
  <label>
    <input type="checkbox" bind:checked={confirmed} /> The original cluster is stopped, and this is not a drill.
  </label>
</ActionDialog>
