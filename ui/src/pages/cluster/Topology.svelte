<!-- @component Placement, nodes, shards and rebalancing. Each loads by itself, because some work without a quorum. -->
<script lang="ts">
  import Card from "../../components/Card.svelte";
  import Figures from "../../components/Figures.svelte";
  import Loaded from "../../components/Loaded.svelte";
  import Banner from "../../components/Banner.svelte";
  import { get } from "../../lib/api";
  import { orbit } from "../../lib/cli";
  import { getHealth } from "../../lib/health";
  import { resource } from "../../lib/resource.svelte";
  import type { Cluster, ClusterPlacement } from "../../lib/schemas";
  import NodeTable from "./NodeTable.svelte";
  import Rebalancing from "./Rebalancing.svelte";
  import Replication from "./Replication.svelte";
  import { shardFault } from "./shard";
  import Shards from "./Shards.svelte";

  const cluster = resource((signal) => get<Cluster>("cluster", {}, signal), { intervalMs: 5000 });
  const health = resource(getHealth, { intervalMs: 5000 });
  const placement = resource((signal) => get<ClusterPlacement>("cluster/placement", {}, signal), { intervalMs: 5000 });
  const placed = (id: number) => placement.data?.nodes.find(({ node }) => node === id);
  const nodes = $derived((cluster.data?.nodes ?? []).map((node) => ({ ...node, placed: placed(node.id) })));
  const down = $derived(nodes.filter((node) => !node.answers).map((node) => node.id));
  const supportedFormat = $derived(nodes.length && Math.min(...nodes.map((node) => node.format)));
  const nodeName = (id: number) => nodes.find((node) => node.id === id)?.name ?? `node ${id}`;

  let search = $state("");
  const matching = $derived.by(() => {
    const text = search.trim();
    if (!text) return undefined;
    // A whole name wins, or `orbit-1` could not be told from `orbit-10`.
    const exact = nodes.filter((node) => [node.name, node.placed?.zone].includes(text));
    return exact.length ? exact : nodes.filter((node) => node.name.includes(text) || node.placed?.zone?.includes(text));
  });

  function share<T>(items: T[], counts: (item: T) => unknown) {
    return items.length ? `${items.filter(counts).length} of ${items.length}` : undefined;
  }

  // Stale figures are left out, because they would suggest that all is well.
  const figures = $derived.by(() => {
    const current = health.error ? undefined : health.data;
    return {
      "Nodes responding": cluster.error ? undefined : share(nodes, (node) => node.answers),
      "Shards available": current && share(current.shards ?? [], (shard) => !shardFault(shard, current)),
      Version: [...new Set(nodes.map((node) => node.version))].join(", ") || undefined,
      "Cluster format": cluster.data?.format,
    };
  });
</script>

<Figures {figures} />
{#if cluster.data && supportedFormat > cluster.data.format}
  <Banner tone="info">
    <strong>All nodes support format {supportedFormat}.</strong>
    Run <code>{orbit()} cluster raise</code> to use its features. After that, the nodes cannot be rolled back.
  </Banner>
{/if}
<Replication {placement} />
<Card title="Nodes" note={cluster.data && `Cluster ${cluster.data.cluster}`}>
  {#snippet actions()}
    <input type="search" aria-label="Filter by name or zone" placeholder="Filter by name or zone" bind:value={search} />
  {/snippet}
  <Loaded resource={cluster}>
    <NodeTable nodes={matching ?? nodes} stale={!!cluster.error} />
    {#if matching?.length === 0}<p class="card-body muted">No node matches.</p>{/if}
  </Loaded>
</Card>
{#if health.data?.shards?.length && !health.error}
  <Shards health={health.data} placed={placement.data?.shards ?? []} onNodes={matching} {down} {nodeName} />
{/if}
{#if cluster.data && !cluster.error}<Rebalancing {nodeName} />{/if}
