<script lang="ts">
  import { executionCount } from "../../bulk/actions";
  import BulkDialog from "../../bulk/BulkDialog.svelte";
  import type { BulkRequest } from "../../bulk/preview";
  import Loaded from "../../components/Loaded.svelte";
  import Banner from "../../components/Banner.svelte";
  import Page from "../../components/Page.svelte";
  import PartialReport from "../../components/PartialReport.svelte";
  import { get } from "../../lib/api";
  import { formatCount } from "../../lib/format";
  import { shardsAre } from "../../lib/partial";
  import { resource } from "../../lib/resource.svelte";
  import { href, route, setQuery } from "../../lib/router.svelte";
  import type { Cluster, QueueSummary } from "../../lib/schemas";
  import { can } from "../../lib/session.svelte";
  import type { Filter } from "../executions/filter";
  import { loadWorkflows } from "../workflows/load";
  import ExpectedFailures from "./ExpectedFailures.svelte";
  import FirstSteps from "./FirstSteps.svelte";
  import Latest from "./Latest.svelte";
  import LimitBacklogs from "./LimitBacklogs.svelte";
  import { loadOverview } from "./load";
  import OtherStalls from "./OtherStalls.svelte";
  import ProblemCard from "./ProblemCard.svelte";
  import Tiles from "./Tiles.svelte";
  import { byUrgency, describeConcerns, isComplete, isStuck, stoppedEarly } from "./triage";

  const PERIODS = [
    { id: "", label: "Failures of any age" },
    { id: "7d", label: "Failures started in the last 7 days", ms: 7 * 86_400_000 },
    { id: "24h", label: "Failures started in the last 24 hours", ms: 86_400_000 },
  ];

  const workflow = $derived(route.query.get("workflow") || undefined);
  const period = $derived(PERIODS.find(({ id }) => id === route.query.get("failed")) ?? PERIODS[0]);
  let request = $state.raw<BulkRequest>();

  const overview = resource((signal) => loadOverview(workflow, period.ms, signal), { intervalMs: 5000 });
  const groups = $derived(overview.data ? byUrgency(overview.data.problems) : []);
  const affected = $derived(groups.filter((group) => group.count > 0));
  const hasStuckWork = $derived(affected.some(isStuck) || Boolean(overview.data?.problems.other_stalls?.length));
  const concerns = $derived(describeConcerns(affected));
  const needsQueues = $derived(can("inspect") && affected.some((group) => group.kind === "no_worker"));

  const workflows = resource(loadWorkflows, { intervalMs: 30_000 });
  const cluster = resource<Partial<Cluster>>(async (signal) => (can("inspect") ? get("cluster", {}, signal) : {}), {
    intervalMs: 15_000,
  });
  const queues = resource<{ queues?: QueueSummary[] }>(
    async (signal) => (needsQueues ? get("queues", { partial: true }, signal) : {}),
    {
      intervalMs: 15_000,
    },
  );
  const clusterRuns = $derived(cluster.data && !cluster.error && !cluster.data.paused);

  /** The list filter that matches a group as it is shown. */
  function filterOf(problem: string): Filter {
    const since = problem === "failed" ? overview.data?.failedSinceMs : undefined;
    return { problem, ...overview.data?.scope, ...(since ? { since: String(since) } : {}) };
  }
</script>

<Page title="Overview">
  {#snippet actions()}
    {#if !overview.data?.isEmpty}
      <select
        aria-label="Workflow"
        value={workflow ?? ""}
        onchange={(event) => setQuery({ workflow: event.currentTarget.value || undefined })}
      >
        <option value="">All workflows</option>
        {#each new Set([...(workflows.data?.keys() ?? []), workflow].filter(Boolean)) as name (name)}<option
            value={name}
          >
            {name}
          </option>{/each}
      </select>
      <select
        aria-label="Period of failures"
        value={period.id}
        onchange={(event) => setQuery({ failed: event.currentTarget.value || undefined })}
      >
        {#each PERIODS as { id, label } (id)}<option value={id}>{label}</option>{/each}
      </select>
    {/if}
  {/snippet}
  <Loaded resource={overview}>
    {#snippet children({ scope, problems, stuck, unfinished, latest, isEmpty, failedSinceMs })}
      {const unreachable = $derived(problems.unreachable_nodes ?? [])}
      <PartialReport shards={problems.unavailable_shards}>
        Executions that are stored there are not counted, and may have problems.
      </PartialReport>
      {#if problems.read_only_shards?.length}
        <Banner tone="danger">
          <strong>{shardsAre(problems.read_only_shards)} read-only, because a disk is nearly full.</strong>
          All work there is held until space is freed. It counts as stalled only after the stall timeout.
          {#if can("inspect")}<a href={href(["cluster"])}>Check the cluster</a>{/if}
        </Banner>
      {/if}
      {#if unreachable.length > 0}
        <Banner tone="warning">
          <p>
            <strong>{unreachable.length === 1 ? "Node" : "Nodes"} {unreachable.join(", ")} did not respond.</strong>
            Workers that are connected there are unknown, so “No worker” may count too many.
            {#if can("inspect")}<a href={href(["cluster"])}>Check the cluster</a>{/if}
          </p>
        </Banner>
      {/if}
      {#if stoppedEarly(problems)}
        <Banner tone="warning">
          <strong>Counting stopped early.</strong> Counts with a + are lower bounds, and there may be more problems. {workflow
            ? ""
            : "Choose a workflow to narrow the search."}
        </Banner>
      {/if}
      {#if problems.other_stalls?.length}<OtherStalls stalls={problems.other_stalls} />{/if}
      {#if isEmpty}
        <FirstSteps />
      {:else}
        {#if stuck.count > 0}
          <p class="headline">
            <a href={href(["executions"], filterOf("stuck"))}>
              <strong>{executionCount(stuck.count, stuck.at_least)} {stuck.count === 1 ? "is" : "are"} stuck</strong>
            </a>
            <span class="muted">
              of {formatCount(Math.max(stuck.count, unfinished.count), unfinished.at_least)} unfinished
            </span>
          </p>
        {:else if isComplete(problems) && !overview.error && clusterRuns && !hasStuckWork}
          <!-- The problems of a child are not those of its parent, so one workflow's counts cannot rule them out. -->
          {const mayWait = $derived(scope.workflow && unfinished.count > 0)}
          <Banner tone={affected.length > 0 || mayWait ? "info" : "ok"}>
            <strong>
              {affected.length > 0
                ? `Nothing is stuck, but there are ${concerns}`
                : "Nothing needs an operator"}{mayWait ? ` in ${scope.workflow} itself` : ""}.
            </strong>
            {executionCount(unfinished.count, unfinished.at_least)}
            {unfinished.count === 1 ? "is" : "are"} unfinished.
            {#if mayWait}
              <p>
                A stuck child execution is counted under its own workflow, although its parent waits too. <a
                  href={href([])}
                >
                  Check all workflows
                </a>
              </p>
            {/if}
          </Banner>
        {/if}
        <Tiles {groups} {filterOf} />
        {#each affected as group (group.kind)}
          <ProblemCard
            {group}
            filter={filterOf(group.kind)}
            queues={queues.data?.queues ?? []}
            onaction={(next) => (request = next)}
          />
        {/each}
        {#if problems.expected_failures}
          <ExpectedFailures
            group={problems.expected_failures}
            sinceMs={failedSinceMs}
            isPartial={problems.unavailable_shards.length > 0}
          />
        {/if}
        {#if !affected.length && latest.length > 0}<Latest
            rows={latest}
            {scope}
            expected={problems.expected_failures?.causes}
          />{/if}
        {#if problems.limit_backlogs?.length}<LimitBacklogs backlogs={problems.limit_backlogs} />{/if}
      {/if}
    {/snippet}
  </Loaded>
</Page>

{#if request}<BulkDialog {request} onclose={() => (request = undefined)} />{/if}

<style>
  .headline {
    font-size: 1.0625rem;
  }
</style>
