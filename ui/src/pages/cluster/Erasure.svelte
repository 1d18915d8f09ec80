<!-- @component The time up to which each node has removed deleted data from its files. -->
<script lang="ts">
  import ActionDialog from "../../components/ActionDialog.svelte";
  import Card from "../../components/Card.svelte";
  import Loaded from "../../components/Loaded.svelte";
  import Table from "../../components/Table.svelte";
  import Time from "../../components/Time.svelte";
  import { get, send } from "../../lib/api";
  import { resource } from "../../lib/resource.svelte";
  import type { Erasure } from "../../lib/schemas";
  import { canCall } from "../../lib/session.svelte";

  const erasure = resource((signal) => get<Erasure>("admin/erasure", {}, signal), { intervalMs: 5000 });
  let open = $state(false);

  async function onconfirm() {
    await send("POST", "admin/erasure", {});
    void erasure.refresh();
  }
</script>

<Card title="Erasure" note={erasure.data?.running ? "In progress" : undefined}>
  {#snippet actions()}
    {#if canCall("startErasure")}<button class="button" onclick={() => (open = true)}>Erase deleted data</button>{/if}
  {/snippet}
  <Loaded resource={erasure}>
    {#snippet children({ nodes })}
      <Table label="Last erasures">
        <thead><tr><th>Node</th><th>Erased before</th><th>State</th></tr></thead>
        <tbody>
          {#each nodes as { node, name, erased_before_ms, running, error } (node)}
            <tr>
              <td>{name}</td>
              <td><Time ms={erased_before_ms} /></td>
              <td>{running ? "Erasing" : (error ?? (erased_before_ms ? "Done" : "Never erased"))}</td>
            </tr>
          {/each}
        </tbody>
      </Table>
    {/snippet}
  </Loaded>
</Card>

{#if open}
  <ActionDialog title="Erase deleted data" confirm="Erase" {onconfirm} onclose={() => (open = false)}>
    <p>One node at a time rewrites its files without the data that is already deleted. Backups are not changed.</p>
  </ActionDialog>
{/if}
