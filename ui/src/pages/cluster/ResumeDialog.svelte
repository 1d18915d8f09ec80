<!-- @component Resumes a restored cluster, after showing the work that then starts. -->
<script lang="ts">
  import ActionDialog from "../../components/ActionDialog.svelte";
  import Loaded from "../../components/Loaded.svelte";
  import Banner from "../../components/Banner.svelte";
  import { send } from "../../lib/api";
  import { resource } from "../../lib/resource.svelte";
  import type { ResumeClusterResponse } from "../../lib/schemas";
  import { toast } from "../../lib/toast.svelte";
  import ResumeReport from "./ResumeReport.svelte";

  let { onchange, onclose }: { onchange: () => void; onclose: () => void } = $props();
  let confirmed = $state(false);
  let extend = $state(false);
  const dryRun = resource(() => send<ResumeClusterResponse>("POST", "cluster/resume", { dry_run: true }));

  async function resume() {
    await send("POST", "cluster/resume", { extend_timeouts: extend });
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
      <ResumeReport report={pending} />
    {/snippet}
  </Loaded>
  <label>
    <input type="checkbox" bind:checked={extend} /> Extend timeouts by the outage. Otherwise those that are due fail their
    work.
  </label>
  <label>
    <input type="checkbox" bind:checked={confirmed} /> The original cluster is stopped, and this is not a drill.
  </label>
</ActionDialog>
