<!-- @component Nodes, shards and rebalancing. Each loads by itself, because some work without a quorum. -->
<script lang="ts">
  import Card from "../../components/Card.svelte";
  import Figures from "../../components/Figures.svelte";
  import Loaded from "../../components/Loaded.svelte";
  import Banner from "../../components/Banner.svelte";
  import { get } from "../../lib/api";
  import { orbit } from "../../lib/cli";
  import { getHealth } from "../../lib/health";
  import { resource } from "../../lib/resource.svelte";
  import NodeTable from "./NodeTable.svelte";
  import Rebalancing from "./Rebalancing.svelte";
  import { shardFault } from "./shard";
  import Shards from "./Shards.svelte";
  import type { Cluster } from "./types";

  const cluster = resource((signal) => get<Cluster>("cluster", {}, signal), { intervalMs: 5000 });
  const health = resource(getHealth, { intervalMs: 5000 });
  const nodes = $derived(cluster.data?.nodes ?? []);
  const supportedFormat = $derived(nodes.length && Math.min(...nodes.map((node) => node.format)));
  const nodeName = (id: number) => nodes.find((node) => node.id === id)?.name ?? `node ${id}`;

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
<Card title="Nodes" note={cluster.data && `Cluster ${cluster.data.cluster}`}>
  <Loaded resource={cluster}><NodeTable {nodes} stale={!!cluster.error} /></Loaded>
</Card>
{#if health.data?.shards?.length && !health.error}<Shards health={health.data} {nodeName} />{/if}
{#if cluster.data && !cluster.error}<Rebalancing {nodeName} />{/if}
