<script lang="ts">
  import { formatCount } from "../../lib/format";
  import type { BatchMessage } from "../../lib/schemas";

  let { batch }: { batch: BatchMessage } = $props();

  const skipped = $derived(batch.skipped ?? 0);
  const processed = $derived(batch.done + batch.failed + skipped);
  // The total is counted at the start, and can be a lower bound.
  const total = $derived(Math.max(batch.total, processed));
  const share = (count: number) => `${(100 * count) / (total || 1)}%`;
</script>

<div class="progress">
  <div class="bar" role="progressbar" aria-label="Processed executions" aria-valuenow={processed} aria-valuemax={total}>
    <span data-tone="ok" style:width={share(batch.done)}></span>
    <span data-tone="danger" style:width={share(batch.failed)}></span>
    <span data-tone="neutral" style:width={share(skipped)}></span>
  </div>
  {formatCount(batch.done)} of {formatCount(total, batch.at_least)} done{batch.failed
    ? `, ${formatCount(batch.failed)} failed`
    : ""}{skipped ? `, ${formatCount(skipped)} skipped` : ""}
</div>

<style>
  .progress {
    min-width: min(11rem, 20vw);
    font-variant-numeric: tabular-nums;
  }
  .bar {
    display: flex;
    height: 6px;
    margin: 4px 0;
    overflow: hidden;
    border-radius: 3px;
    background: var(--border);
  }
  span {
    background: var(--tone);
    transition: width 0.4s;
  }
</style>
