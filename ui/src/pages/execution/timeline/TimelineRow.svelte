<!-- @component One step or one unit in the timeline. -->
<script lang="ts">
  import Icon from "../../../components/Icon.svelte";
  import Status from "../../../components/Status.svelte";
  import { formatDuration } from "../../../lib/format";
  import type { StepSummary, UnitSummary } from "../../../lib/schemas";
  import { compensatedKey, isAddedStep, shortKey } from "../keys";
  import { getRun } from "../run.svelte";
  import { selection, selectStep, selectUnit } from "../selection.svelte";
  import { stepStatus, unitCount, unitStatus } from "../steps";
  import { needsEvents, phasesFromSummary } from "../unit/phases";
  import Bar from "./Bar.svelte";
  import Counts from "./Counts.svelte";
  import RetryBar from "./RetryBar.svelte";
  import type { Scale } from "./scale";
  import SpecLine from "./SpecLine.svelte";
  import type { Title } from "./tree";

  interface Props {
    step?: StepSummary;
    unit?: UnitSummary;
    /** Replaces the key. */
    title?: Title;
    depth: number;
    scale: Scale;
    /** True in the chronological list, where no heading or parent row explains the unit. */
    ordered?: boolean;
    open?: boolean;
    ontoggle?: () => void;
  }

  let { step, unit, title, depth, scale, ordered = false, open = false, ontoggle }: Props = $props();
  const run = getRun();
  const group = $derived(step && (step.repeated || !unit) && unitCount(step) ? step : undefined);
  const name = $derived(step?.step ?? unit?.key ?? "");
  const path = $derived(shortKey(ordered ? name : (compensatedKey(name) ?? name)));
  const label = $derived(path.slice(path.lastIndexOf(".") + 1));
  const scope = $derived(step && depth ? "" : path.slice(0, -label.length));
  const { started_at_ms: fromMs = 0, finished_at_ms: toMs }: Partial<StepSummary> = $derived(step ?? unit ?? {});
  const selected = $derived(step ? selection.step === name : selection.unit === name);
  /** True for the compensation of the selected unit, and the other way round. */
  const linked = $derived(
    compensatedKey(name)
      ? compensatedKey(name) === selection.unit
      : compensatedKey((step ? selection.step : selection.unit) ?? "") === name,
  );
</script>

<div class={["line", { selected, linked }]} style:--indent="{Math.min(depth, 5) * 14}px">
  <div class="name">
    {#if group}
      <button class="icon-button" aria-label="Units of {name}" aria-expanded={open} onclick={ontoggle}>
        <Icon name={open ? "chevron-down" : "chevron-right"} size={14} />
      </button>
    {/if}
    <button
      class="select mono"
      data-row
      title={name}
      aria-label={[title?.name, title?.detail, shortKey(name)].filter(Boolean).join(" ")}
      aria-current={selected}
      onclick={() => (step ? selectStep(step) : selectUnit(name))}
    >
      {#if title}
        <span>{title.name}</span>
        {#if title.detail}<span class="scope detail muted">{title.detail}</span>{/if}
      {:else}
        {#if scope}<span class="scope muted">{scope}</span>{/if}<span>{label === "@" ? "(code)" : label}</span>
      {/if}
    </button>
  </div>
  <div class="state">
    {#if group}
      <Counts step={group} />
    {:else if unit}
      <Status status={unitStatus(unit)} />
      {#if unit.outcome_unknown}
        <span class="unknown"><Status status="unknown" label="Outcome unknown" /></span>
      {:else if unit.attempt > 1}
        <small class="muted">attempt {unit.attempt}</small>
      {:else if unit.error}
        <small class="muted">{unit.handled && !isAddedStep(unit.key) ? "handled" : unit.error.code}</small>
      {/if}
    {/if}
  </div>
  <!-- The row's button does the same for the keyboard, and the panel has the bar's content as text. -->
  <div class="track" aria-hidden="true" onclick={() => (step ? selectStep(step) : selectUnit(name))}>
    {#if group}
      <Bar {scale} phases={[{ status: stepStatus(group), fromMs, toMs }]} />
    {:else if unit && needsEvents(unit)}
      {#key unit.key}<RetryBar {scale} {unit} />{/key}
    {:else if unit}
      <Bar {scale} phases={phasesFromSummary(unit)} />
    {/if}
  </div>
  <small class="number muted">{formatDuration((toMs ?? run.endMs) - fromMs)}</small>
  {#if ordered && unit && isAddedStep(name)}<SpecLine {unit} />{/if}
</div>

<style>
  .line {
    display: grid;
    grid-template-columns: var(--columns);
    align-items: center;
    height: 100%;
    white-space: nowrap;
  }
  .line:hover,
  .linked {
    background: var(--surface-2);
  }
  .selected,
  .linked {
    box-shadow: inset 3px 0 var(--accent);
  }
  .line.selected {
    background: var(--accent-bg);
  }
  .name {
    display: grid;
    grid-template-columns: 24px minmax(0, 1fr);
    align-items: center;
    padding-left: calc(6px + var(--indent));
  }
  .icon-button {
    z-index: 1;
    width: 24px;
    height: 24px;
  }
  .select {
    display: flex;
    align-items: center;
    grid-column: 2;
    height: 28px;
    padding: 0 8px 0 2px;
    border: 0;
    background: none;
    text-align: left;
  }
  .select::after {
    content: "";
    position: absolute;
    inset: 0;
  }
  /* The scope is cut off before the name is. */
  .select span:not(.scope) {
    flex: none;
    max-width: 100%;
  }
  .detail {
    margin-left: 1ch;
  }
  .select span,
  .state small {
    overflow: hidden;
    text-overflow: ellipsis;
  }
  .state {
    display: flex;
    align-items: center;
    gap: 4px;
    margin-right: 8px;
    overflow: hidden;
  }
  .unknown {
    display: contents;
  }
  .track {
    position: relative;
    height: 100%;
    cursor: pointer;
  }
  .number {
    padding-right: 12px;
  }
  @container (width < 35rem) {
    .track,
    .number,
    .state small {
      display: none;
    }
  }
  /* Only the icon stays, which leaves room for the name. */
  @container (width < 24rem) {
    .state .unknown > :global(*) {
      gap: 0;
      padding: 4px;
      font-size: 0;
    }
  }
</style>
