<script lang="ts">
  import Card from "../../components/Card.svelte";
  import Command from "../../components/Command.svelte";
  import Empty from "../../components/Empty.svelte";
  import Figures from "../../components/Figures.svelte";
  import Loaded from "../../components/Loaded.svelte";
  import Banner from "../../components/Banner.svelte";
  import Page from "../../components/Page.svelte";
  import PartialReport from "../../components/PartialReport.svelte";
  import { get } from "../../lib/api";
  import { orbit } from "../../lib/cli";
  import { formatCount, formatDuration, plural } from "../../lib/format";
  import { resource } from "../../lib/resource.svelte";
  import { href, route, setQuery } from "../../lib/router.svelte";
  import type { ListQueuesResponse, QueueSummary, WorkerSummary } from "../../lib/schemas";
  import { can } from "../../lib/session.svelte";
  import DrainDialog from "./DrainDialog.svelte";
  import { byUrgency, lacksWorker } from "./queue";
  import QueueTable from "./QueueTable.svelte";
  import WorkerTable from "./WorkerTable.svelte";

  const snapshot = resource(
    async (signal) => {
      const [{ queues = [], unreachable_nodes = [], unavailable_shards = [] }, { workers = [] }] = await Promise.all([
        get<ListQueuesResponse>("queues", { partial: true }, signal),
        get<{ workers?: WorkerSummary[] }>("workers", {}, signal),
      ]);
      workers.sort((a, b) => Number(!a.online) - Number(!b.online));
      return {
        queues: queues.sort(byUrgency),
        workers,
        unreachable: unreachable_nodes,
        unavailable: unavailable_shards,
      };
    },
    { intervalMs: 3000 },
  );

  let toggled = $state.raw<WorkerSummary>();
  const filter = $derived(route.query.get("task") ?? "");
  const setFilter = (task: string) => setQuery({ task: task || undefined }, { replace: true });
  const matches = (item: { task_name: string }) => item.task_name.toLowerCase().includes(filter.trim().toLowerCase());

  function figures(queues: QueueSummary[], workers: WorkerSummary[], unavailable: number[]) {
    const isPartial = unavailable.length > 0;
    const atLeast = isPartial || queues.some((queue) => queue.at_least);
    const waiting = queues.reduce((sum, queue) => sum + queue.backlog, 0);
    const longest = queues.reduce((max, queue) => Math.max(max, queue.oldest_age_ms), 0);
    return {
      "Tasks waiting": formatCount(waiting, atLeast),
      "Longest wait": waiting ? formatDuration(longest) + (atLeast ? "+" : "") : undefined,
      "Queues with a backlog": formatCount(queues.filter((queue) => queue.backlog).length, isPartial),
      "Workers on this node": formatCount(workers.filter((worker) => worker.online).length),
    };
  }
</script>

<Page title="Queues and workers">
  {#snippet actions()}
    <input aria-label="Filter by task" placeholder="Filter by task" bind:value={() => filter, setFilter} />
  {/snippet}
  <Loaded resource={snapshot}>
    {#snippet children({ queues, workers, unreachable, unavailable })}
      {const unserved = $derived(queues.filter(lacksWorker).length)}
      {const shownQueues = $derived(queues.filter(matches))}
      {const shownWorkers = $derived(workers.filter((worker) => !filter || worker.contracts?.some(matches)))}
      <PartialReport shards={unavailable}>Tasks that wait there are not counted.</PartialReport>
      {#if unreachable.length}
        <Banner tone="warning">
          <strong>{plural(unreachable.length, "node")} did not respond ({unreachable.join(", ")}).</strong>
          Workers that are connected there are not counted.
        </Banner>
      {/if}
      {#if unserved}
        <Banner tone="warning">
          <strong>{plural(unserved, "queue")} without a worker.</strong>
          Start a worker for the task and its version, and the tasks continue.
          {#if can("list")}<a href={href(["executions"], { problem: "no_worker" })}>See what waits</a>{/if}
        </Banner>
      {/if}
      <Figures figures={figures(queues, workers, unavailable)} />
      <Card title="Queues" note="Most urgent first">
        {#if shownQueues.length}
          <QueueTable queues={shownQueues} />
        {:else}
          <Empty title={filter ? "No queue matches the filter" : "No queues"}>
            A queue appears when a task waits, or when a worker connects.
          </Empty>
        {/if}
      </Card>
      <Card title="Workers" note="Only those of this node. Queues count the workers of all nodes.">
        {#if shownWorkers.length}
          <WorkerTable workers={shownWorkers} ontoggle={(worker) => (toggled = worker)} />
        {:else}
          <Empty title={filter ? "No worker on this node has a matching task" : "No workers on this node"}>
            <p>Write a worker with an SDK, or run any program as one:</p>
            <Command text="{orbit()} worker exec --task TASK -- PROGRAM" />
          </Empty>
        {/if}
      </Card>
    {/snippet}
  </Loaded>
</Page>

{#if toggled}<DrainDialog worker={toggled} onchanged={snapshot.refresh} onclose={() => (toggled = undefined)} />{/if}
