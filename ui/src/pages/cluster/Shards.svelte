<!-- @component The shards with their replicas. Those with a fault or a move come first. -->
<script lang="ts">
  import Card from "../../components/Card.svelte";
  import LongTable from "../../components/LongTable.svelte";
  import Status from "../../components/Status.svelte";
  import { formatCount } from "../../lib/format";
  import type { Health } from "../../lib/health";
  import type { ClusterNode, ShardReplicas } from "../../lib/schemas";
  import { nodesIn, urgentFirst } from "./placement";
  import { shardFault } from "./shard";

  interface Props {
    health: Health;
    placed: ShardReplicas[];
    /** If set, only the shards on these nodes are shown. */
    onNodes?: ClusterNode[];
    down: number[];
    nodeName: (id: number) => string;
  }

  let { health, placed, onNodes, down, nodeName }: Props = $props();
  const names = (ids: number[]) => ids.map(nodeName).join(", ") || "–";

  const rows = $derived.by(() => {
    const all = (health.shards ?? []).map((shard) => {
      const row = placed.find((row) => row.shard === shard.id);
      const [voters, joining, retiring] = ["voter", "joining", "retiring"].map((state) => nodesIn(row, state));
      const shown = !onNodes || row?.replicas.some(({ node }) => onNodes.some(({ id }) => id === node));
      const degraded = [...voters, ...retiring].some((id) => down.includes(id));
      return { ...shard, fault: shardFault(shard, health), degraded, voters, joining, retiring, shown };
    });
    return urgentFirst(
      all.filter((row) => row.shown),
      (row) => (row.fault ? 3 : row.degraded ? 2 : row.joining.length + row.retiring.length > 0),
    );
  });
</script>

<Card title="Shards" note="{onNodes ? 'On the matching nodes, as' : 'As'} {health.node} sees them">
  <LongTable label="Replicas by shard" items={rows} key={(shard) => shard.id} first={8}>
    {#snippet head()}
      <th>Shard</th><th>Status</th><th>Leader</th><th class="minor">Voters</th><th class="minor">Joining</th><th
        class="minor"
      >
        Retiring
      </th>
    {/snippet}
    {#snippet cells(shard)}
      <td class="nowrap" title="Applied log index {formatCount(shard.applied)}">Shard {shard.id}</td>
      <td class="nowrap">
        {#if shard.fault}
          <Status status="unhealthy" label={shard.fault} />
        {:else if shard.degraded}
          <Status status="degraded" label="Replica down" />
        {:else}
          <Status status="healthy" label="Available" />
        {/if}
        {#if shard.lag}<span class="muted">lag {formatCount(shard.lag)}</span>{/if}
      </td>
      <td class="nowrap">{shard.leader === null ? "–" : nodeName(shard.leader)}</td>
      <td class="minor">{names(shard.voters)}</td>
      <td class="minor">{names(shard.joining)}</td>
      <td class="minor">{names(shard.retiring)}</td>
    {/snippet}
  </LongTable>
</Card>
