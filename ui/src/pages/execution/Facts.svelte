<!-- @component The run's workflow, times, attributes and links. -->
<script lang="ts">
  import Icon from "../../components/Icon.svelte";
  import Status from "../../components/Status.svelte";
  import Time from "../../components/Time.svelte";
  import { formatCount, formatDuration } from "../../lib/format";
  import { formatJson } from "../../lib/json";
  import { href } from "../../lib/router.svelte";
  import { can, session } from "../../lib/session.svelte";
  import { wasCompensated } from "./actions/rules";
  import { expandLink } from "./links";
  import { getRun } from "./run.svelte";

  const run = getRun();
  const { summary, latest_run, parent_execution_id, parent_unit, schedule_id, compensation, trace_id } = $derived(
    run.explanation,
  );
  const hasChildren = $derived(
    run.steps.some(({ step, unit }) => unit?.child_execution_id || run.definitions.get(step)?.workflow),
  );
  const migration = $derived(run.annotations.findLast((annotation) => annotation.type === "migration"));
  const origin = $derived(run.annotations.find((annotation) => annotation.type === "rerun"));
  const traceUrl = $derived(expandLink(session.config?.trace_url, run.explanation));
  const logsUrl = $derived(expandLink(session.config?.logs_url, run.explanation));
</script>

{#snippet link(name: string, text: string, url: string)}
  <div>
    <dt>{name}</dt>
    <dd><a href={url}>{text}</a></dd>
  </div>
{/snippet}

{#snippet external(name: string, url: string)}
  <div>
    <dt>{name}</dt>
    <dd>
      <a href={url} target="_blank" rel="noreferrer">Open {name.toLowerCase()} <Icon name="external" size={12} /></a>
    </dd>
  </div>
{/snippet}

<dl>
  {@render link(
    "Workflow",
    `${summary.workflow} ${summary.version}`,
    href(["workflows", summary.workflow], { version: summary.version }),
  )}
  {#if migration}
    {const version = $derived(migration.from_version)}
    {@render link("Migrated from", version, href(["workflows", summary.workflow], { version }))}
  {/if}
  {#if origin}
    {const id = $derived(origin.origin_execution_id)}
    {@render link("Rerun of", id, href(["executions", id], { run: origin.origin_run }))}
  {/if}
  <div>
    <dt>Started</dt>
    <dd><Time ms={summary.created_at_ms} /></dd>
  </div>
  <div>
    <dt>Duration</dt>
    <dd>{formatDuration(run.endMs - summary.created_at_ms)}</dd>
  </div>
  <div>
    <dt>{summary.finished_at_ms ? "Finished" : "Last event"}</dt>
    <dd><Time ms={summary.finished_at_ms ?? summary.updated_at_ms} relative /></dd>
  </div>
  {#if latest_run > 1}<div>
      <dt>Run</dt>
      <dd>{formatCount(run.number)} of {formatCount(latest_run)}</dd>
    </div>{/if}
  {#if compensation && wasCompensated(run.explanation)}<div>
      <dt>Compensation</dt>
      <dd><Status status={compensation} /></dd>
    </div>{/if}
  {#if parent_execution_id}
    {@render link("Parent", parent_execution_id, href(["executions", parent_execution_id], { unit: parent_unit }))}
  {/if}
  {#if hasChildren && can("list")}
    {@render link("Children", "List children", href(["executions"], { parent: run.id }))}
  {/if}
  {#if schedule_id}{@render link("Schedule", schedule_id, href(["schedules", schedule_id]))}{/if}
  {#if traceUrl}
    {@render external("Trace", traceUrl)}
  {:else if trace_id}
    <div>
      <dt>Trace</dt>
      <dd class="mono">{trace_id}</dd>
    </div>
  {/if}
  {#if logsUrl}{@render external("Logs", logsUrl)}{/if}
  {#each Object.entries(summary.attributes ?? {}) as [name, value] (name)}
    <div>
      <dt>{name}{run.document.data?.attributes?.[name]?.mutable ? " (mutable)" : ""}</dt>
      <dd>{typeof value === "string" ? value : formatJson(value)}</dd>
    </div>
  {/each}
</dl>

<style>
  dl {
    display: flex;
    flex-wrap: wrap;
    gap: 8px 32px;
    overflow-wrap: anywhere;
    font-variant-numeric: tabular-nums;
  }
  dt {
    color: var(--muted);
    font-size: 0.75rem;
  }
  a:not(:hover) {
    text-decoration: none;
  }
</style>
