<script lang="ts">
  import LongTable from "../../components/LongTable.svelte";
  import Status from "../../components/Status.svelte";
  import Time from "../../components/Time.svelte";
  import { formatBytes, formatCount } from "../../lib/format";
  import type { Backup } from "../../lib/schemas";
  import { canCall } from "../../lib/session.svelte";
  import VerifyDialog from "./VerifyDialog.svelte";

  let { backups, cluster, target }: { backups: Backup[]; cluster?: string; target?: string } = $props();
  let verifying = $state<string>();
</script>

<LongTable label="Backups" items={backups} key={(backup) => backup.cluster + backup.id}>
  {#snippet head()}
    <th>Backup</th><th>Status</th><th class="minor">First restore point</th><th>Last restore point</th><th
      class="minor number"
    >
      Points
    </th><th class="minor number">Size</th><th><span class="visually-hidden">Actions</span></th>
  {/snippet}
  {#snippet cells(backup)}
    <td class="nowrap">
      <code>{backup.id}</code>
      {#if backup.cluster !== cluster}<p class="muted" title={backup.cluster}>From another cluster</p>{/if}
    </td>
    <td>
      <Status status={backup.status} />
      {#if backup.status === "RUNNING"}<span class="muted">{backup.groups_done} of {backup.groups} groups</span>{/if}
      <p class="muted sentence">{backup.error}</p>
    </td>
    <td class="minor"><Time ms={backup.restore_from_ms} /></td>
    <td><Time ms={backup.restore_until_ms} /></td>
    <td class="minor number">{formatCount(backup.restore_points)}</td>
    <td class="minor number">{formatBytes(backup.bytes)}</td>
    <td class="number">
      {#if backup.status === "COMPLETE" && canCall("verifyBackup")}
        <button class="button small" data-row aria-label="Verify {backup.id}" onclick={() => (verifying = backup.id)}>
          Verify
        </button>
      {/if}
    </td>
  {/snippet}
</LongTable>

{#if verifying}<VerifyDialog id={verifying} {target} onclose={() => (verifying = undefined)} />{/if}
