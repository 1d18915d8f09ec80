<!-- @component The timeline's header. Its grid lines, folds and markers reach `height` pixels down. -->
<script lang="ts">
  import { formatDuration } from "../../../lib/format";
  import { getRun } from "../run.svelte";
  import Marker from "./Marker.svelte";
  import { position, ticks, type Scale } from "./scale";

  const LABEL_WIDTH = 56;

  let { scale, height }: { scale: Scale; height: number } = $props();
  const run = getRun();
  let trackWidth = $state(0);
  const room = $derived((100 * LABEL_WIDTH) / Math.max(1, trackWidth));
</script>

<div class="axis muted" aria-hidden="true">
  <span class="step">Step</span>
  <span>Status</span>
  <div class="track" style:--height="{height}px" bind:clientWidth={trackWidth}>
    {#each ticks(scale, room) as { left, label }, index (index)}
      <span class="tick" style:left="{left}%">{label}</span>
    {/each}
    {#each scale.filter((span) => span.folded) as { left, width, fromMs, toMs } (fromMs)}
      <span class="fold" style:left="{left}%" style:width="{width}%">
        {#if width > room * 0.7}{formatDuration(toMs - fromMs)}{width > room * 1.4 ? " idle" : ""}{/if}
      </span>
    {/each}
    {#each run.annotations as { timestamp_ms }, index (index)}
      <span class="marker" style:left="{position(scale, timestamp_ms)}%"><Marker {index} /></span>
    {/each}
  </div>
  <span class="duration">Duration</span>
</div>

<style>
  .axis {
    position: sticky;
    top: 0;
    z-index: 2;
    display: grid;
    grid-template-columns: var(--columns);
    height: var(--row-height);
    border-bottom: 1px solid var(--border);
    background: var(--surface);
    font-size: 0.75rem;
    line-height: var(--row-height);
    white-space: nowrap;
  }
  .step {
    padding-left: 32px;
  }
  .duration {
    padding-right: 12px;
    text-align: right;
  }
  .track {
    position: relative;
  }
  .tick,
  .fold {
    position: absolute;
    height: var(--height);
    font-size: 0.6875rem;
    pointer-events: none;
  }
  .tick {
    padding-left: 4px;
    border-left: 1px solid color-mix(in srgb, var(--muted) 14%, transparent);
  }
  .fold {
    border-inline: 1px dashed color-mix(in srgb, var(--muted) 50%, transparent);
    background: color-mix(in srgb, var(--muted) 6%, transparent);
    text-align: center;
  }
  .marker {
    position: absolute;
    top: 23px;
    height: calc(var(--height) - 23px);
    background: linear-gradient(var(--accent), var(--accent)) center / 1.5px 100% no-repeat;
    translate: -50%;
    pointer-events: none;
  }
  @container (width < 35rem) {
    .axis {
      padding-right: 12px;
    }
    .track,
    .duration {
      display: none;
    }
  }
</style>
