<!-- @component A banner on every page while the node or the cluster cannot work normally. -->
<script lang="ts">
  import Banner from "../components/Banner.svelte";
  import { get } from "../lib/api";
  import type { Health } from "../lib/health";
  import { resource, type Resource } from "../lib/resource.svelte";
  import { route } from "../lib/router.svelte";
  import { canCall } from "../lib/session.svelte";

  const HEADLINES = {
    ok: "Part of the cluster has lost its quorum.",
    cut_off: "This node has lost its quorum.",
    starting: "This node is starting, or has not joined a cluster yet.",
    draining: "This node is shutting down. Open the UI of another node.",
  };

  let { health }: { health: Resource<Health> } = $props();
  let paused = $state(false);
  const onClusterPage = $derived(route.segments[0] === "cluster");
  const ready = $derived(!health.error && health.data?.status === "ok");

  // A cluster is paused only from its start, so polling ends once it runs. The cluster page has its own banner.
  resource(
    async (signal) => {
      const wanted = ready && !onClusterPage && canCall("getRestore");
      paused = wanted && (await get<{ status: string }>("cluster/restore", {}, signal)).status === "PAUSED";
    },
    { intervalMs: () => (paused ? 5000 : undefined) },
  );
</script>

{#if health.error?.code === "NO_LEADER"}
  <Banner tone="warning"><strong>{HEADLINES.starting}</strong></Banner>
{:else if health.error?.transient}
  <Banner tone="danger"><strong>The connection to the node is lost.</strong> Reconnecting…</Banner>
{:else if health.data && (health.data.status !== "ok" || health.data.degraded)}
  <Banner tone={health.data.status === "cut_off" ? "danger" : "warning"}>
    <strong>{HEADLINES[health.data.status]}</strong>
    {#if canCall("cluster") && !onClusterPage}<a href="#/cluster">See the nodes</a>{/if}
    <p class="sentence">{health.data.reason ?? health.data.degraded}</p>
  </Banner>
{:else if paused}
  <Banner tone="warning">
    <strong>The cluster is paused after a restore.</strong> No task, timer or schedule runs.
    <a href="#/cluster">Review the restore</a>
  </Banner>
{/if}
{#if health.data?.time_warning}
  <Banner tone="warning">
    <strong>The cluster's time may be wrong.</strong>
    <p class="sentence">{health.data.time_warning.message}</p>
  </Banner>
{/if}
