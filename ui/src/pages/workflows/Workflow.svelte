<script lang="ts">
  import BulkDialog from "../../bulk/BulkDialog.svelte";
  import type { BulkRequest } from "../../bulk/preview";
  import Banner from "../../components/Banner.svelte";
  import Loaded from "../../components/Loaded.svelte";
  import Page from "../../components/Page.svelte";
  import Tabs from "../../components/Tabs.svelte";
  import Time from "../../components/Time.svelte";
  import type { WorkflowDocument } from "../../graph/document";
  import { get } from "../../lib/api";
  import { resource } from "../../lib/resource.svelte";
  import { href, route, setQuery } from "../../lib/router.svelte";
  import type { WorkflowSummary } from "../../lib/schemas";
  import { can, canCall } from "../../lib/session.svelte";
  import { keyedSignals } from "../execution/steps";
  import KeyedSignals from "../signals/KeyedSignals.svelte";
  import Activity from "./activity/Activity.svelte";
  import Backtest from "./backtest/Backtest.svelte";
  import Diff from "./Diff.svelte";
  import { loadWorkflows, versionLabel, workflowPath } from "./load";
  import Source from "./Source.svelte";
  import StartDialog from "./StartDialog.svelte";
  import Versions from "./Versions.svelte";
  import WithdrawDialog from "./WithdrawDialog.svelte";
  import WorkflowGraph from "./WorkflowGraph.svelte";

  let { id }: { id: string } = $props();

  const workflows = resource(loadWorkflows, { intervalMs: 30_000 });
  const versions = $derived(workflows.data?.get(id) ?? []);
  // A workflow whose versions are all withdrawn has no latest one.
  const fallback = $derived(versions.every((summary) => summary.withdrawn_at_ms) ? versions.at(0) : undefined);
  const version = $derived(route.query.get("version") || fallback?.version);
  const definition = resource((signal) => get<WorkflowDocument>(workflowPath(id, version), {}, signal));
  const shownVersion = $derived(version ?? definition.data?.version);
  const shown = $derived(versions.find((summary) => summary.version === shownVersion));
  // Keys belong to all versions, so a link to one also works if the shown version has no keyed wait.
  const hasKeys = $derived(keyedSignals(definition.data).size > 0 || route.query.get("tab") === "signals");
  const tabs = $derived([
    { id: "graph", label: "Graph" },
    { id: "source", label: "Source" },
    ...(can("list") ? [{ id: "versions", label: "Versions" }] : []),
    ...(canCall("getActivity") ? [{ id: "activity", label: "Activity" }] : []),
    ...(hasKeys && canCall("listKeyedSignals") ? [{ id: "signals", label: "Keyed signals" }] : []),
    ...(canCall("diffWorkflow") ? [{ id: "compare", label: "Compare" }] : []),
    ...(canCall("backtestWorkflow") ? [{ id: "backtest", label: "Backtest" }] : []),
  ]);
  const tab = $derived(tabs.find((candidate) => candidate.id === route.query.get("tab"))?.id ?? "graph");
  let starting = $state(false);
  let toggled = $state.raw<WorkflowSummary>();
  let request = $state.raw<BulkRequest>();

  function onmigrate(from: string, to?: string) {
    request = { action: "migrate", target: { filter: { workflow: id, version: from } }, version: to };
  }
</script>

<Page title={id} subtitle={shown?.description} crumbs={[{ label: "Workflows", href: href(["workflows"]) }]}>
  {#snippet badge()}
    {#if versions.length > 1}
      <select
        aria-label="Version"
        value={shownVersion}
        onchange={(event) => setQuery({ version: event.currentTarget.value })}
      >
        {#each versions as summary (summary.version)}<option value={summary.version}>
            {versionLabel(summary, versions)}
          </option>{/each}
      </select>
    {:else}
      <span class="muted mono">{shownVersion}</span>
    {/if}
  {/snippet}
  {#snippet actions()}
    {#if definition.data}
      {#if can("list")}<a class="button" href={href(["executions"], { workflow: id })}>Show executions</a>{/if}
      {#if can("start") && !shown?.withdrawn_at_ms}<button
          class="button primary"
          disabled={definition.loading}
          onclick={() => (starting = true)}
        >
          Start execution…
        </button>{/if}
    {/if}
  {/snippet}
  {#if shown?.withdrawn_at_ms}
    <Banner tone="warning">
      Version {shown.version} was withdrawn at <Time ms={shown.withdrawn_at_ms} />. It takes no new top-level
      executions.
      {#snippet action()}
        {#if canCall("reinstateWorkflow")}<button class="button small" onclick={() => (toggled = shown)}>
            Reinstate…
          </button>{/if}
      {/snippet}
    </Banner>
  {/if}
  <Loaded resource={definition}>
    {#snippet children(document)}
      <Tabs label="Workflow" {tabs} selected={tab} onselect={(next) => setQuery({ tab: next }, { replace: true })} />
      {#if tab === "graph"}
        {#key document}<WorkflowGraph {document} />{/key}
      {:else if tab === "source"}
        {#key document}<Source name={id} version={document.version} />{/key}
      {:else if tab === "activity"}
        <Activity name={id} />
      {:else if tab === "signals"}
        <KeyedSignals workflow={id} />
      {:else if tab === "compare"}
        <Loaded resource={workflows}><Diff name={id} to={version ?? document.version} {versions} {onmigrate} /></Loaded>
      {:else if tab === "backtest"}
        <Backtest name={id} version={version ?? document.version} {versions} />
      {:else}
        <div class="card">
          <Loaded resource={workflows}>
            <Versions name={id} {versions} {onmigrate} ontoggle={(row) => (toggled = row)} />
          </Loaded>
        </div>
      {/if}
      {#if starting}<StartDialog {document} onclose={() => (starting = false)} />{/if}
    {/snippet}
  </Loaded>
</Page>

{#if toggled}
  <WithdrawDialog summary={toggled} {versions} onchanged={workflows.refresh} onclose={() => (toggled = undefined)} />
{/if}
{#if request}<BulkDialog {request} onclose={() => (request = undefined)} />{/if}
