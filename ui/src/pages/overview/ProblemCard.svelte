<!-- The executions with one kind of problem: their causes, and the actions that apply. -->
<script lang="ts">
  import { ACTIONS, actionOn, executionCount, isPermitted, type BulkAction } from "../../bulk/actions";
  import { commonWorkflow, type BulkRequest } from "../../bulk/preview";
  import Icon from "../../components/Icon.svelte";
  import Time from "../../components/Time.svelte";
  import { formatCount, plural } from "../../lib/format";
  import { href } from "../../lib/router.svelte";
  import type { ProblemCause, ProblemGroup, QueueSummary } from "../../lib/schemas";
  import { statusStyle } from "../../lib/status";
  import ExecutionLink from "../executions/ExecutionLink.svelte";
  import { ITEM_KINDS, type Filter } from "../executions/filter";
  import MissingWorker from "./MissingWorker.svelte";
  import { causeActions, groupActions, REMEDIES } from "./remedies";

  interface Props {
    group: ProblemGroup;
    filter: Filter;
    queues: QueueSummary[];
    onaction: (request: BulkRequest) => void;
  }
  let { group, filter, queues, onaction }: Props = $props();

  const FIRST_CAUSES = 3;
  let expanded = $state(false);
  const style = $derived(statusStyle(group.kind));
  const { fix, others } = $derived(groupActions(group));
  const actions = $derived([fix ?? [], others].flat().filter(isPermitted));
  const tab = $derived(ITEM_KINDS.includes(group.kind) ? "effects" : undefined);
  const causes = $derived(group.causes ?? []);
  const unlisted = $derived(causes.reduce((rest, cause) => rest - cause.count, group.count));

  function targetOf({ workflow, problem: { error_code, task_name } }: ProblemCause) {
    return error_code
      ? { filter: { ...filter, workflow, error_code } }
      : { filter: { ...filter, workflow }, task: task_name };
  }

  function begin(action: BulkAction, target: BulkRequest["target"]) {
    const workflow = unlisted > 0 || group.at_least ? undefined : commonWorkflow(causes);
    onaction({ action, target, workflow, force: group.kind === "internal_error" });
  }
</script>

<section class="card" aria-label={style.label}>
  <div class="card-header">
    <span class="icon" data-tone={style.tone}><Icon name={style.icon} size={18} /></span>
    <div class="text">
      <div class="row title">
        <h2>{style.label}</h2>
        <a href={href(["executions"], filter)} data-row>{executionCount(group.count, group.at_least)}</a>
        {#if group.oldest_execution_id}
          <small class="muted">
            Oldest: <ExecutionLink id={group.oldest_execution_id} {tab} />, <Time ms={group.oldest_since_ms} relative />
          </small>
        {/if}
      </div>
      <p class="muted">{REMEDIES[group.kind]?.advice}</p>
    </div>
    <div class="row">
      {#each actions as action (action)}
        <button
          class={["button", { primary: action === fix, danger: ACTIONS[action].danger }]}
          onclick={() => begin(action, { filter })}
        >
          {actionOn(action, "all")}…
        </button>
      {/each}
    </div>
  </div>
  <ul>
    {#each expanded ? causes : causes.slice(0, FIRST_CAUSES) as cause (JSON.stringify( [cause.workflow, cause.problem.error_code ?? [cause.problem.task_name]] ))}
      {const { problem } = $derived(cause)}
      {const target = $derived(targetOf(cause))}
      {const title = $derived([problem.error_code ?? problem.task_name, cause.workflow].filter(Boolean).join(" in "))}
      {const action = $derived(causeActions(group.kind, cause).find(isPermitted))}
      <li>
        <strong class="number">{formatCount(cause.count, group.at_least)}</strong>
        <div class="text">
          <a href={href(["executions"], target.filter)} data-row><strong>{title}</strong></a>
          <p>
            {problem.message}
            <span class="muted">
              · Example: <ExecutionLink id={cause.execution_id} unit={tab ? undefined : problem.unit} {tab} />
            </span>
          </p>
          {#if group.kind === "no_worker" && problem.task_name}<MissingWorker task={problem.task_name} {queues} />{/if}
        </div>
        <!-- For the only cause, this would repeat the button above. -->
        {#if action && cause.count < group.count}
          <button class={["button small", { danger: ACTIONS[action].danger }]} onclick={() => begin(action, target)}>
            {actionOn(action, formatCount(cause.count, group.at_least))}…<span class="visually-hidden">
              ({title})
            </span>
          </button>
        {/if}
      </li>
    {/each}
    {#if causes.length > FIRST_CAUSES || unlisted > 0}
      <li class="more">
        {#if causes.length > FIRST_CAUSES}
          <button class="button small" aria-expanded={expanded} onclick={() => (expanded = !expanded)}>
            Show {expanded ? "fewer causes" : plural(causes.length - FIRST_CAUSES, "more cause")}
          </button>
        {/if}
        {#if unlisted > 0}<span class="muted">
            Rarer causes affect {executionCount(unlisted, group.at_least)}.
          </span>{/if}
      </li>
    {/if}
  </ul>
</section>

<style>
  .card-header {
    gap: 14px;
    padding-block: 10px;
  }
  .icon {
    display: grid;
    place-items: center;
    width: 40px;
    height: 40px;
    border-radius: var(--radius);
    background: var(--tone-bg);
    color: var(--tone);
  }
  .text {
    flex: 1 1 14rem;
    min-width: 0;
    overflow-wrap: anywhere;
  }
  .title {
    align-items: baseline;
    column-gap: 12px;
  }
  p,
  ul {
    font-size: 0.8125rem;
  }
  ul {
    padding: 0;
  }
  li {
    display: flex;
    flex-wrap: wrap;
    align-items: baseline;
    gap: 6px 14px;
    padding: 8px 16px 10px;
  }
  li + li {
    border-top: 1px solid var(--border);
  }
  li a {
    display: inline-block;
    line-height: 24px;
  }
  .number {
    min-width: 40px;
  }
  .more {
    padding-left: 70px;
  }
</style>
