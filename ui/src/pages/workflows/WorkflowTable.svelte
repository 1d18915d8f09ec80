<!-- Workflows, or the versions of one, with counts of their executions. -->
<script lang="ts">
  import type { Snippet } from "svelte";
  import Banner from "../../components/Banner.svelte";
  import PartialReport from "../../components/PartialReport.svelte";
  import Status from "../../components/Status.svelte";
  import Table from "../../components/Table.svelte";
  import { get } from "../../lib/api";
  import { formatCount } from "../../lib/format";
  import { asLowerBound, unavailableShards } from "../../lib/partial";
  import { resource } from "../../lib/resource.svelte";
  import { href } from "../../lib/router.svelte";
  import type { Counted, WorkflowSummary } from "../../lib/schemas";
  import { can } from "../../lib/session.svelte";
  import { latest } from "./load";

  interface Props {
    rows: WorkflowSummary[];
    /** If set, the rows are its versions. */
    workflow?: string;
    actions?: Snippet<[row: WorkflowSummary, hasOpen: boolean]>;
  }

  let { rows, workflow, actions }: Props = $props();

  const PAGE_SIZE = 100;
  const MAX_GROUPS = 1000;
  const COLUMNS = [
    { label: "Running", filter: { status: "RUNNING" }, tone: "info" },
    { label: "Paused", filter: { status: "PAUSED" }, tone: "neutral", minor: true },
    { label: "Stuck", filter: { problem: "stuck" }, tone: "warning" },
    { label: "Failed", filter: { problem: "failed" }, tone: "danger" },
    { label: "Completed", filter: { status: "COMPLETED" }, tone: "ok", minor: true },
  ];

  let limit = $state(PAGE_SIZE);
  const groupBy = $derived(workflow ? "version" : "workflow");
  const counts = resource(
    (signal) =>
      Promise.all(
        COLUMNS.map(({ filter }) =>
          get<Counted>("executions:count", { ...filter, workflow, group_by: groupBy, partial: true }, signal).then(
            asLowerBound,
          ),
        ),
      ),
    { intervalMs: 15_000 },
  );

  function countOf({ groups = [], at_least }: Counted, key: string): string {
    const group = groups.find((candidate) => candidate[groupBy] === key);
    return formatCount(group?.count ?? 0, at_least || (!group && groups.length >= MAX_GROUPS));
  }

  /** False only if it is certain that no execution is running or paused. */
  function hasOpen(key: string): boolean {
    return !!counts.error || !!counts.data?.slice(0, 2).some((count) => countOf(count, key) !== "0");
  }
</script>

{#if counts.error}<Banner tone="warning">The executions could not be counted. {counts.error.message}</Banner>{/if}
<PartialReport shards={unavailableShards(...(counts.data ?? []))}>The counts are lower bounds.</PartialReport>
<Table label={workflow ? "Versions" : "Workflows"}>
  <thead>
    <tr>
      <th>{workflow ? "Version" : "Workflow"}</th><th class="minor">
        {workflow ? "Definition hash" : "Latest version"}
      </th><th class="number minor"> Steps </th>
      {#each COLUMNS as { label, minor } (label)}<th class={["number", { minor }]}>{label}</th>{/each}
      {#if actions}<th><span class="visually-hidden">Actions</span></th>{/if}
    </tr>
  </thead>
  <tbody>
    {#each rows.slice(0, limit) as row (`${row.name} ${row.version}`)}
      {const version = $derived(workflow && row.version)}
      {const key = $derived(version ?? row.name)}
      <tr>
        <td class="name">
          {#if can("read")}<a href={href(["workflows", row.name], { version })} data-row>
              <strong>{key}</strong>
            </a>{:else}<strong>{key}</strong>{/if}
          {#if row.withdrawn_at_ms}<Status status="withdrawn" />{:else if workflow && row === latest(rows)}<Status
              status="latest"
            />{/if}
          {#if row.description}<div class="muted" title={row.description}>{row.description}</div>{/if}
        </td>
        <td class="mono minor" title={row.definition_hash}>
          {workflow ? `${row.definition_hash.slice(0, 19)}…` : row.version}
        </td>
        <td class="number minor">{formatCount(row.steps?.length ?? 0)}</td>
        {#each COLUMNS as { label, filter, tone, minor }, index (label)}
          {const text = $derived(counts.data && !counts.error ? countOf(counts.data[index], key) : undefined)}
          <td class={["number muted", { minor }]}>
            {#if text && text !== "0"}
              <a
                class="count"
                data-tone={tone}
                aria-label="{text} {label.toLowerCase()}"
                href={href(["executions"], { ...filter, workflow: row.name, version })}
              >
                {text}
              </a>
            {:else}{text ?? "–"}{/if}
          </td>
        {/each}
        {#if actions}<td><div class="actions">{@render actions(row, hasOpen(key))}</div></td>{/if}
      </tr>
    {/each}
  </tbody>
</Table>
{#if rows.length > limit}
  <div class="card-body">
    <button class="button" onclick={() => (limit += PAGE_SIZE)}>
      Show more ({formatCount(rows.length - limit)} left)
    </button>
  </div>
{/if}

<style>
  .name div {
    max-width: min(26rem, 22vw);
    overflow: hidden;
    text-overflow: ellipsis;
    white-space: nowrap;
  }
  .name strong {
    margin-right: 4px;
  }
  .actions {
    display: flex;
    justify-content: end;
    gap: 6px;
  }
  .count {
    margin-right: -8px;
    padding: 3px 8px;
    border-radius: 12px;
    background: var(--tone-bg);
    color: var(--tone);
    font-weight: 600;
  }
  @media (width < 40rem) {
    .count {
      margin-right: 0;
    }
    .name div {
      max-width: 32vw;
    }
    .actions {
      flex-wrap: wrap;
    }
  }
</style>
