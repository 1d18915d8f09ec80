<!-- @component The sentence that says what the run waits for or how it ended, and what to do about it. -->
<script lang="ts">
  import Icon from "../../components/Icon.svelte";
  import Time from "../../components/Time.svelte";
  import { get } from "../../lib/api";
  import { formatCount, plural } from "../../lib/format";
  import { href } from "../../lib/router.svelte";
  import type { Explanation } from "../../lib/schemas";
  import { canCall } from "../../lib/session.svelte";
  import { statusStyle, type StatusStyle } from "../../lib/status";
  import AwaitedLimit from "../limits/AwaitedLimit.svelte";
  import CorrelationKey from "../signals/CorrelationKey.svelte";
  import ActionButton from "./actions/ActionButton.svelte";
  import { hasFailed, suggestedAction, wasCompensated } from "./actions/rules";
  import { countOpenItems } from "./effects/ledger";
  import FunctionError from "./FunctionError.svelte";
  import { isActivation, isAddedStep, parentOf } from "./keys";
  import { getRun } from "./run.svelte";
  import { selectUnit } from "./selection.svelte";
  import { isRoutineActivation } from "./steps";
  import UnitList from "./unit/UnitList.svelte";

  const run = getRun();
  const {
    message,
    units_omitted = 0,
    root_cause,
    parent_execution_id,
    parent_unit,
    superseded_by,
    retained_until_ms,
    uncertain_effects = [],
    uncertain_effects_omitted,
  } = $derived(run.explanation);
  const units = $derived(run.explanation.units?.filter((unit) => !isRoutineActivation(unit)) ?? []);
  const first = $derived(units.at(0));
  const activation = $derived(first?.status === "SUSPENDED" && isActivation(first.key) ? first : undefined);
  const addedStep = $derived(first?.status === "SUSPENDED" && isAddedStep(first.key) ? first : undefined);
  const limit = $derived(run.explanation.limit ?? first?.wait?.limit);
  const action = $derived(superseded_by ? undefined : suggestedAction(run.explanation));
  const items = $derived(countOpenItems(run.id, run.effects.data?.ledgers ?? [], run.isExpectedFailure));
  const itemCount = $derived(items.own + items.children);

  // A parent that waits for a stuck child must not look healthy. Only the child's own explanation has its reason.
  const awaitedId = $derived(condition(run.explanation) === "child" ? root_cause?.execution_id : undefined);
  const awaited = run.watch(
    async (signal) =>
      awaitedId && condition(await get(`executions/${encodeURIComponent(awaitedId)}/explanation`, {}, signal)),
    () => root_cause?.message,
  );
  const style = $derived.by(() => {
    const child = awaitedId && awaited.data && statusStyle(awaited.data);
    if (child && isAlarming(child)) return child;
    const state = condition(run.explanation);
    const own = statusStyle(run.isExpectedFailure && state === run.summary.status ? "expected_failure" : state);
    return itemCount > 0 && !isAlarming(own) ? statusStyle("warning") : own;
  });

  function isAlarming({ tone }: StatusStyle): boolean {
    return tone === "warning" || tone === "danger";
  }

  /** The problem, wait reason or status that best describes a run. */
  function condition({ summary, units, internal_error, compensation, limit }: Explanation): string {
    if (internal_error) return "internal_error";
    if (compensation === "failed") return "compensation_failed";
    if (limit) return "limit";
    return (summary.status === "RUNNING" && units?.at(0)?.wait?.reason) || summary.status;
  }
</script>

<section aria-label="Explanation" data-tone={style.tone}>
  <span class="icon"><Icon name={style.icon} size={20} /></span>
  <div class="text">
    <p class="sentence">
      {#if activation && condition(run.explanation) === "suspended"}
        The function <code>{parentOf(activation.key)}</code> is suspended with {activation.error?.code}.
      {:else if addedStep && condition(run.explanation) === "suspended"}
        The step <code>{addedStep.step}</code>{addedStep.label ? ` (${addedStep.label})` : ""} is suspended with
        {addedStep.error?.code}.
      {:else}{message}{/if}
    </p>
    {#if first && (activation || addedStep)}<FunctionError unit={first} />{/if}
    {#if run.isExpectedFailure}<p class="muted">
        The workflow lists this error code in <code>expected_failures</code>.
      </p>{/if}
    {#if limit}<AwaitedLimit wait={limit} />{/if}
    {#if first?.wait?.key}<p>
        <span class="muted">Correlation key</span>
        <CorrelationKey workflow={run.summary.workflow} key={first.wait.key} />
      </p>{/if}
    {#if root_cause && !message.includes(root_cause.message)}
      <p>Root cause in <span class="mono">{root_cause.execution_id}</span>: {root_cause.message}</p>
    {/if}
    {#if uncertain_effects.length}
      <p class="uncertain">
        <strong>This work may have taken effect, and was not undone:</strong>
        <span class="mono">{uncertain_effects.join(", ")}</span>
        {#if uncertain_effects_omitted}and {formatCount(uncertain_effects_omitted)} more{/if}
      </p>
    {/if}
    {#if itemCount > 0}
      <p>
        <a href={href(["executions", run.id], { run: run.pinned, tab: "effects" })}>{plural(itemCount, "open item")}</a>
        {itemCount === 1 ? "needs" : "need"} an operator{items.children
          ? `, ${items.own ? formatCount(items.children) + " of them " : ""}in its children`
          : ""}.
      </p>
    {/if}
    {#if retained_until_ms}<p class="muted">Retained until <Time ms={retained_until_ms} />.</p>{/if}
    {#if superseded_by}
      <p>Superseded by <a class="mono" href={href(["executions", superseded_by])}>{superseded_by}</a>.</p>
    {:else if hasFailed(run.explanation) && wasCompensated(run.explanation)}
      <p class="muted">Compensations have run, so it cannot be redriven. Rerun it as a new execution instead.</p>
    {:else if hasFailed(run.explanation) && parent_execution_id}
      <p class="muted">
        To run it again, <a href={href(["executions", parent_execution_id], { unit: parent_unit })}>
          redrive its parent
        </a>.
      </p>
    {/if}
    {#if units.length > 1}
      <details>
        <summary class="muted">{formatCount(units.length + units_omitted)} units are involved</summary>
        <UnitList {units} total={units.length + units_omitted} />
      </details>
    {/if}
  </div>
  {#if !run.missing}
    <div class="row">
      {#if first}<button class="button" onclick={() => selectUnit(first.key)}>Inspect unit</button>{/if}
      {#if action}<ActionButton {action} primary={!root_cause && !run.isExpectedFailure} />{/if}
      {#if first?.wait?.reason === "no_worker" && canCall("listQueues")}
        <a class="button primary" href={href(["queues"], { task: first.task_name })}>Check workers</a>
      {/if}
      {#if root_cause}
        <a class="button primary" href={href(["executions", root_cause.execution_id], { unit: root_cause.unit })}>
          Go to root cause<Icon name="arrow-right" size={14} />
        </a>
      {/if}
      {#if !run.isLatest}
        <a class="button" href={href(["executions", run.id], { run: run.number + 1 })}>Next run</a>
      {/if}
    </div>
  {/if}
</section>

<style>
  section {
    display: flex;
    flex-wrap: wrap;
    align-items: start;
    gap: 8px 12px;
    padding: 12px 16px;
    border: 1px solid color-mix(in srgb, var(--tone) 30%, transparent);
    border-radius: var(--radius);
    background: var(--tone-bg);
  }
  .icon {
    display: flex;
    padding-top: 6px;
    color: var(--tone);
  }
  .text {
    display: grid;
    flex: 1 1 min(24rem, 70%);
    gap: 4px;
    padding-block: 4px;
    overflow-wrap: anywhere;
  }
  .uncertain {
    max-height: 8lh;
    overflow-y: auto;
  }

  .sentence {
    font-size: 0.9375rem;
    font-weight: 550;
  }
</style>
