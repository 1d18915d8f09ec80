<!-- @component Deletes the backups that a retention period does not need, after listing them. -->
<script lang="ts">
  import ActionDialog from "../../components/ActionDialog.svelte";
  import Loaded from "../../components/Loaded.svelte";
  import Banner from "../../components/Banner.svelte";
  import { send } from "../../lib/api";
  import { plural } from "../../lib/format";
  import { resource } from "../../lib/resource.svelte";
  import { toast } from "../../lib/toast.svelte";

  const DAY_MS = 86_400_000;

  let { target, onchange, onclose }: { target?: string; onchange: () => void; onclose: () => void } = $props();
  let days = $state<number | null>(null);
  const dryRun = resource(() => prune(true));

  async function prune(dry_run: boolean): Promise<string[]> {
    if (days !== null && days < 0) throw new Error("The retention period cannot be negative.");
    const retention_ms = days === null ? undefined : Math.round(days * DAY_MS);
    const result = await send<{ deleted?: string[] }>("POST", "backups/prune", { target, retention_ms, dry_run });
    return result.deleted ?? [];
  }

  async function confirm() {
    // The request names a period, so more backups may have left it while the dialog was open.
    if ((await prune(true)).some((id) => !dryRun.data?.includes(id))) {
      await dryRun.refresh();
      throw new Error("The list has changed. Check it, and confirm again.");
    }
    toast(`Deleted ${plural((await prune(false)).length, "backup")}.`);
    onchange();
  }
</script>

<ActionDialog
  title="Prune backups"
  confirm="Delete backups"
  danger
  disabled={dryRun.loading || !dryRun.data?.length}
  onconfirm={confirm}
  {onclose}
>
  <label class="field">
    Retention in days
    <input type="number" min="0" step="any" placeholder="The node's backup.retention" bind:value={days} />
    <small>Every restore point within this period is kept.</small>
  </label>
  <Loaded resource={dryRun}>
    {#snippet children(ids)}
      {#if ids.length}
        <Banner tone="warning">
          <strong>{plural(ids.length, "backup")} will be deleted permanently:</strong>
          <pre>{ids.join("\n")}</pre>
        </Banner>
      {:else}
        <Banner tone="info">Nothing to delete. This period needs all backups.</Banner>
      {/if}
    {/snippet}
  </Loaded>
</ActionDialog>
