<!-- @component Series as bars. The pointer or the arrow keys choose the interval to read. -->
<script lang="ts">
  import type { Snippet } from "svelte";
  import type { ActivityInterval, GetActivityResponse } from "../../../lib/schemas";
  import { formatTime } from "../../../lib/time.svelte";
  import { stack, type Series } from "./series";

  interface Props {
    title: string;
    series: Series[];
    format: (value: number) => string;
    activity: GetActivityResponse;
    chosenMs?: number;
    /** Controls beside the title. */
    children?: Snippet;
  }
  let { title, series, format, activity, chosenMs = $bindable(), children }: Props = $props();

  const LABEL_WIDTH = 70;
  const TICK_WIDTH = 230;
  let width = $state(0);
  const { intervals, interval_ms, deployments } = $derived(activity);
  const front = $derived(series.filter(({ behind }) => !behind));
  const valuesOf = (some: Series[], interval: ActivityInterval) => some.map(({ value }) => value(interval) ?? 0);
  const top = $derived(
    Math.max(
      1,
      ...intervals.flatMap((it) => [...valuesOf(series, it), valuesOf(front, it).reduce((a, b) => a + b, 0)]),
    ),
  );
  const chosen = $derived(
    intervals.find(({ start_ms }) => start_ms === chosenMs) ??
      intervals.findLast((interval) => series.some(({ value }) => value(interval))) ??
      intervals[intervals.length - 1],
  );
  const index = $derived(intervals.indexOf(chosen));
  const readings = $derived(
    series.map(({ value, label }) => {
      const reading = value(chosen);
      return `${label}: ${reading === undefined ? "–" : format(reading)}`;
    }),
  );
  const marks = $derived(
    deployments.map(({ version, deployed_at_ms }) => ({
      version,
      x: (deployed_at_ms - intervals[0].start_ms) / interval_ms,
    })),
  );
  const deployed = $derived(marks.filter(({ x }) => Math.floor(x) === index).map(({ version }) => version));
  const caption = $derived(formatTime(chosen.start_ms) + (deployed.length ? `, deployed ${deployed.join(", ")}` : ""));

  const ticks = $derived.by(() => {
    const room = (TICK_WIDTH / width) * intervals.length;
    const step = Math.ceil(room);
    return [...intervals.keys()].filter((x) => !x || (x % step === 0 && x + room <= intervals.length));
  });

  function bars(one: Series): string {
    const [layer, thickness] = one.behind ? [[one], 0.85] : [front, front.length < series.length ? 0.45 : 0.85];
    const bar = (interval: ActivityInterval, x: number) => {
      const [bottom, height] = stack(valuesOf(layer, interval), top)[layer.indexOf(one)];
      return `M${x + (1 - thickness) / 2} ${1 - bottom}v${-height}h${thickness}v${height}z`;
    };
    return intervals.map((interval, x) => (one.value(interval) ? bar(interval, x) : "")).join("");
  }

  const choose = (at: number) => (chosenMs = intervals[at]?.start_ms ?? chosenMs);
  const pixels = (x: number) => (x / intervals.length) * width;
  const point = (event: PointerEvent) => choose(Math.floor(event.offsetX / pixels(1)));

  function onkeydown(event: KeyboardEvent) {
    const next = { ArrowLeft: index - 1, ArrowRight: index + 1, Home: 0, End: intervals.length - 1 }[event.key];
    if (next === undefined || event.altKey) return;
    event.preventDefault();
    choose(next);
  }
</script>

<section class="card card-body" aria-label={title}>
  <div class="row spread">
    <div class="row">
      <h2>{title}</h2>
      {@render children?.()}
    </div>
    <small class="row">
      <span class="muted">{caption}</span>
      {#each series as { tone, behind }, at (at)}<span>
          <i data-tone={tone} class={{ behind }}></i>{readings[at]}
        </span>{/each}
    </small>
  </div>
  <small class="muted">{format(top)}</small>
  <div
    class="plot"
    role="slider"
    tabindex="0"
    aria-label="Interval"
    aria-valuenow={index}
    aria-valuemax={intervals.length - 1}
    aria-valuetext={[caption, ...readings].join("; ")}
    bind:clientWidth={width}
    onpointermove={point}
    onpointerdown={point}
    {onkeydown}
  >
    <svg viewBox="0 0 {intervals.length} 1" preserveAspectRatio="none" aria-hidden="true">
      <rect x={index} width="1" height="1" />
      {#each series as one, at (at)}<path data-tone={one.tone} class={{ behind: one.behind }} d={bars(one)} />{/each}
    </svg>
    {#each marks as { version, x }, at (version)}
      <div class="mark" style:left="{Math.min(pixels(x), width)}px">
        {#if pixels(Math.min(x, (marks.at(at + 1)?.x ?? Infinity) - x)) > LABEL_WIDTH}<small>{version}</small>{/if}
      </div>
    {/each}
  </div>
  <small class="axis muted">
    {#each ticks as x (x)}<span style:left="{pixels(x)}px">{formatTime(intervals[x].start_ms)}</span>{/each}
    Now
  </small>
</section>

<style>
  small {
    overflow-wrap: anywhere;
  }
  .plot {
    position: relative;
    height: 110px;
    border-top: 1px solid var(--border);
    border-bottom: 1px solid var(--border-strong);
  }
  .plot > * {
    position: absolute;
    height: 100%;
    pointer-events: none;
  }
  .axis {
    position: relative;
    display: block;
    text-align: right;
  }
  .axis span {
    position: absolute;
    padding-left: 4px;
    border-left: 1px solid var(--border-strong);
  }
  svg {
    width: 100%;
  }
  rect {
    fill: var(--accent-bg);
  }
  path,
  i {
    background: var(--tone);
    fill: var(--tone);
  }
  i {
    display: inline-block;
    width: 10px;
    height: 10px;
    margin-inline: 6px 4px;
  }
  .behind {
    opacity: 0.4;
  }
  .mark {
    border-left: 1px dashed var(--text);
  }
  .mark small {
    position: absolute;
    right: 0;
    bottom: 100%;
    max-width: 66px;
    overflow: hidden;
    text-overflow: ellipsis;
    white-space: nowrap;
  }
</style>
