<!-- @component A unit's task, times and links. -->
<script lang="ts">
  import Time from "../../../components/Time.svelte";
  import { formatCount, formatDuration } from "../../../lib/format";
  import type { Json } from "../../../lib/json";
  import { href } from "../../../lib/router.svelte";
  import type { UnitSummary } from "../../../lib/schemas";
  import { describeAttributes } from "../history/events";
  import { COMPENSATE, compensatedKey } from "../keys";
  import { getRun } from "../run.svelte";
  import { loadSpec } from "./spec.svelte";
  import UnitLink from "./UnitLink.svelte";

  let { unit, input, idempotencyKey }: { unit: UnitSummary; input?: Json; idempotencyKey?: string } = $props();
  const run = getRun();
  const spec = loadSpec(run, () => unit);
  const replyTo = $derived(run.definitions.get(unit.step)?.reply_to);
  const setsAttributes = $derived(spec.data?.kind === "attributes" || run.definitions.get(unit.step)?.set_attributes);
  const attributes = $derived(setsAttributes && unit.status === "SUCCEEDED" ? describeAttributes(input) : []);
  const compensated = $derived(compensatedKey(unit.key));
  const hasCompensation = $derived(run.steps.some((step) => step.unit?.key === COMPENSATE + unit.key));
  const history = $derived(href(["executions", run.id], { run: run.pinned, tab: "history", from: unit.first_seq }));
</script>

<dl class="facts">
  {#if spec.data}
    {const { kind, target, source, excerpt } = $derived(spec.data)}
    {const facts = $derived({ Kind: kind, Key: unit.label, Target: target, Source: source, "Input excerpt": excerpt })}
    {#each Object.entries(facts) as [label, text] (label)}
      {#if text}<dt>{label}</dt>
        <dd class="mono">{text}</dd>{/if}
    {/each}
  {/if}
  {#if attributes.length > 0}<dt>Attributes</dt>
    <dd class="mono">
      {#each attributes as text (text)}<div>{text}</div>{/each}
    </dd>{/if}
  {#if unit.child_execution_id}<dt>Child</dt>
    <dd><a href={href(["executions", unit.child_execution_id])}>{unit.child_execution_id}</a></dd>{/if}
  {#if compensated}<dt>Compensates</dt>
    <dd><UnitLink key={compensated} /></dd>{/if}
  {#if hasCompensation}<dt>Compensation</dt>
    <dd><UnitLink key={COMPENSATE + unit.key} /></dd>{/if}
  {#if unit.task_name && unit.task_name !== spec.data?.target}<dt>Task</dt>
    <dd class="mono">{unit.task_name}</dd>{/if}
  {#if replyTo}<dt>Replies to</dt>
    <dd class="mono">{replyTo}</dd>{/if}
  {#if unit.worker_id}<dt>Worker</dt>
    <dd>{unit.worker_id}</dd>{/if}
  <dt>Started</dt>
  <dd><Time ms={unit.started_at_ms} /></dd>
  <dt>Duration</dt>
  <dd>{formatDuration((unit.finished_at_ms ?? run.endMs) - unit.started_at_ms)}</dd>
  {#if idempotencyKey}<dt>Idempotency key</dt>
    <dd class="mono"><small>{idempotencyKey}</small></dd>{/if}
  <dt>History</dt>
  <dd><a href={history}>From event {formatCount(unit.first_seq)}</a></dd>
</dl>

<style>
  .facts {
    gap: 6px 16px;
  }
</style>
