<!-- @component Two series as bars, the second in front. The pointer or the arrow keys choose the interval to read. -->
<script lang="ts" module>
  import type { ActivityInterval, GetActivityResponse } from "../../../lib/schemas";

  export interface Series {
    field: keyof ActivityInterval;
    label: string;
    tone: string;
  }
</script>

<script lang="ts">
  import { formatTime } from "../../../lib/time.svelte";

  interface Props {
    title: string;
    series: Series[];
    format: (value: number) => string;
    activity: GetActivityResponse;
    chosenMs?: number;
  }
  let { title, series, format, activity, chosenMs = $bindable() }: Props = $props();

  const LABEL_WIDTH = 70;
  const TICK_WIDTH = 230;
  let width = $state(0);
  const { intervals, interval_ms, deployments } = $derived(activity);
  const top = $derived(
    Math.max(1, ...intervals.flatMap((interval) => series.map(({ field }) => interval[field] ?? 0))),
  );
  const chosen = $derived(
    intervals.find(({ start_ms }) => start_ms === chosenMs) ??
      intervals.findLast((interval) => series.some(({ field }) => interval[field])) ??
      intervals[intervals.length - 1],
  );
  const index = $derived(intervals.indexOf(chosen));
  const readings = $derived(
    series.map(({ field, label }) => `${label}: ${chosen[field] === undefined ? "–" : format(chosen[field])}`),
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

  function bars({ field }: Series, thickness: number): string {
    // The smallest value stays visible beside a large one.
    const bar = (value: number, x: number) =>
      `M${x + (1 - thickness) / 2} 1v${-Math.max(value / top, 0.02)}h${thickness}V1z`;
    return intervals.map((interval, x) => (interval[field] ? bar(interval[field], x) : "")).join("");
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
    <h2>{title}</h2>
    <small class="row">
      <span class="muted">{caption}</span>
      {#each series as { tone }, at (at)}<span>
          <i data-tone={tone} class={{ behind: !at }}></i>{readings[at]}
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
      {#each series as one, at (at)}<path
          data-tone={one.tone}
          class={{ behind: !at }}
          d={bars(one, at ? 0.45 : 0.85)}
        />{/each}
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
