<script lang="ts">
  import LongTable from "../../components/LongTable.svelte";
  import Status from "../../components/Status.svelte";
  import Time from "../../components/Time.svelte";
  import { formatDuration } from "../../lib/format";
  import type { ClusterNode, NodePlacement } from "../../lib/schemas";
  import { urgentFirst } from "./placement";

  let { nodes, stale }: { nodes: (ClusterNode & { placed?: NodePlacement })[]; stale: boolean } = $props();
  const items = $derived(urgentFirst(nodes, (node) => node.leaving || nodeStatus(node).status !== "healthy"));
  const hasZones = $derived(nodes.some((node) => node.placed?.zone));

  function nodeStatus({ answers, condition }: ClusterNode) {
    if (!answers) return { status: "unreachable" };
    if (stale || !condition) return { status: "unknown" };
    if (condition.clock_off) return { status: "unhealthy", label: "Clock skew" };
    if (condition.disk === "warning") return { status: "degraded", label: "Low disk space" };
    return condition.disk === "ok" ? { status: "healthy" } : { status: "unhealthy", label: `Disk ${condition.disk}` };
  }
</script>

<div class="nowrap">
  <LongTable label="Nodes" {items} key={(node) => node.id} first={10}>
    {#snippet head()}
      <th>Id</th><th>Name</th><th>Status</th>
      {#if hasZones}<th class="minor">Zone</th>{/if}
      <th class="minor">Peer address</th><th class="minor">Version</th>
      {#each ["Replicas", "Shards led", "Disk used", "Clock offset", "Joined"] as name (name)}
        <th class={["number", { minor: name !== "Disk used" }]}>{name}</th>
      {/each}
    {/snippet}
    {#snippet cells(node)}
      {const ahead = $derived(node.condition?.clock_ahead_ms)}
      <td class="muted">{node.id}</td>
      <td>
        <strong>{node.name}</strong>
        {#if node.is_this}<span class="muted">this node</span>{/if}
      </td>
      <td>
        <Status {...nodeStatus(node)} />
        {#if node.leaving}<Status status="draining" label="Leaving" />{/if}
        {#if node.placed?.state === "replaced"}<Status status="replaced" />{/if}
      </td>
      {#if hasZones}<td class="minor">{node.placed?.zone ?? "–"}</td>{/if}
      <td class="minor mono">{node.address}</td>
      <td class="minor">{node.version} <span class="muted">format {node.format}</span></td>
      <td class="minor number">{node.placed?.replicas ?? "–"}</td>
      <td class="minor number">{node.leads}</td>
      <td class="number">{node.condition ? `${Math.round(node.condition.disk_used_ratio * 100)}%` : "–"}</td>
      <td class="minor number">
        {ahead === undefined ? "–" : (ahead < 0 ? "−" : "+") + formatDuration(Math.abs(ahead))}
      </td>
      <td class="minor number"><Time ms={node.joined_at_ms} relative /></td>
    {/snippet}
  </LongTable>
</div>
