<!-- @component The backups in one target, with their actions. -->
<script lang="ts">
  import ActionDialog from "../../components/ActionDialog.svelte";
  import Card from "../../components/Card.svelte";
  import Command from "../../components/Command.svelte";
  import Empty from "../../components/Empty.svelte";
  import Loaded from "../../components/Loaded.svelte";
  import Banner from "../../components/Banner.svelte";
  import { get, send } from "../../lib/api";
  import { resource, type Resource } from "../../lib/resource.svelte";
  import { route, setQuery } from "../../lib/router.svelte";
  import type { Backup, ListBackupsResponse } from "../../lib/schemas";
  import { canCall } from "../../lib/session.svelte";
  import { toast } from "../../lib/toast.svelte";
  import BackupTable from "./BackupTable.svelte";
  import PruneDialog from "./PruneDialog.svelte";

  const target = $derived(route.query.get("target") || undefined);
  const list: Resource<ListBackupsResponse> = resource((signal) => get("backups", { target }, signal), { intervalMs });
  let open = $state<"create" | "prune">();
  const onclose = () => (open = undefined);

  // Each poll reads the target, which may be an object store that charges per request.
  function intervalMs() {
    return list.data && (list.data.backups?.some((backup) => backup.status === "RUNNING") ? 2000 : 60_000);
  }

  async function create() {
    const backup = await send<Backup>("POST", "backups", { target });
    toast(`Backup ${backup.id} started.`);
    void list.refresh();
  }
</script>

<Card title="Backups">
  {#snippet actions()}
    <label class="row">
      <small class="muted">Target</small>
      <input
        size="9"
        placeholder="default"
        value={target ?? ""}
        onchange={(event) => setQuery({ target: event.currentTarget.value.trim() || undefined })}
      />
    </label>
    {#if list.data?.backups?.length && canCall("pruneBackups")}<button class="button" onclick={() => (open = "prune")}>
        Prune
      </button>{/if}
    {#if list.data && canCall("createBackup")}<button class="button" onclick={() => (open = "create")}>
        Create backup
      </button>{/if}
  {/snippet}
  {#if !target && list.error?.code === "INVALID_REQUEST"}
    <Empty title="Automatic backups are not set up">
      <p>Give every node the same target: a shared folder or a bucket.</p>
      <Command text="orbit server --backup-target /mnt/backups" />
    </Empty>
  {:else}
    <Loaded resource={list}>
      {#snippet children({ backups = [], cluster, error })}
        {#if error}<Banner tone="danger">
            <strong>Backups are failing.</strong>
            <p class="sentence">{error}</p>
          </Banner>{/if}
        {#if backups.length}
          <BackupTable {backups} {cluster} {target} />
        {:else}
          <Empty title="No backups in this target">Create one now. The cluster keeps running meanwhile.</Empty>
        {/if}
      {/snippet}
    </Loaded>
  {/if}
</Card>

{#if open === "create"}
  <ActionDialog title="Create a backup" confirm="Create backup" onconfirm={create} {onclose}>
    <p>Writes a full backup to the target <code>{target ?? "default"}</code>. The cluster keeps running meanwhile.</p>
  </ActionDialog>
{:else if open === "prune"}
  <PruneDialog {target} onchange={list.refresh} {onclose} />
{/if}
