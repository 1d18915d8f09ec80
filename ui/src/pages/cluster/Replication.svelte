<!-- @component The number of replicas per shard, their spread over zones, and the risks of that placement. -->
<script lang="ts">
  import Banner from "../../components/Banner.svelte";
  import Card from "../../components/Card.svelte";
  import Loaded from "../../components/Loaded.svelte";
  import LongTable from "../../components/LongTable.svelte";
  import Status from "../../components/Status.svelte";
  import { plural } from "../../lib/format";
  import type { Resource } from "../../lib/resource.svelte";
  import type { ClusterPlacement } from "../../lib/schemas";
  import { canCall } from "../../lib/session.svelte";
  import { urgentFirst, zoneTotals } from "./placement";
  import ReplicasDialog from "./ReplicasDialog.svelte";

  let { placement }: { placement: Resource<ClusterPlacement> } = $props();
  let changing = $state(false);
  const zones = $derived(urgentFirst(zoneTotals(placement.data?.nodes ?? []), (zone) => zone.down > 0));
</script>

<Card title="Placement">
  {#snippet actions()}
    {#if placement.data && canCall("setReplicas")}
      <button class="button" onclick={() => (changing = true)}>Change replicas</button>
    {/if}
  {/snippet}
  <Loaded resource={placement}>
    {#snippet children({ replicas, warnings, settled })}
      <div class="card-body stack">
        <p>
          {replicas ? `The target is ${plural(replicas, "replica")} per shard.` : "Every node stores every shard."}
          {#if !settled}<Status status="running" label="Moves pending" />{/if}
        </p>
        {#if warnings.length}
          <Banner tone="warning">
            {#each warnings as warning, index (index)}<p class="sentence">{warning}</p>{/each}
          </Banner>
        {/if}
      </div>
      {#if zones.some((zone) => zone.name)}
        <LongTable label="Zones" items={zones} key={(zone) => zone.name} first={6}>
          {#snippet head()}
            <th>Zone</th>
            {#each ["Nodes", "Replicas", "Shards led"] as name (name)}<th class="number">{name}</th>{/each}
          {/snippet}
          {#snippet cells(zone)}
            <td>
              <strong>{zone.name || "No zone"}</strong>
              {#if zone.down}<Status status="unreachable" label="{plural(zone.down, 'node')} down" />{/if}
            </td>
            <td class="number">{zone.nodes}</td>
            <td class="number">{zone.replicas}</td>
            <td class="number">{zone.leaders}</td>
          {/snippet}
        </LongTable>
      {/if}
    {/snippet}
  </Loaded>
</Card>
{#if changing && placement.data}
  <ReplicasDialog placement={placement.data} onchange={placement.refresh} onclose={() => (changing = false)} />
{/if}
