<!-- @component A step's units by status, in one line. The most urgent status is spelled out. -->
<script lang="ts">
  import Icon from "../../../components/Icon.svelte";
  import Status from "../../../components/Status.svelte";
  import { formatCount } from "../../../lib/format";
  import type { StepSummary } from "../../../lib/schemas";
  import { statusStyle } from "../../../lib/status";
  import { statusCounts } from "../steps";

  let { step }: { step: StepSummary } = $props();
</script>

<div>
  {#each statusCounts(step) as { status, count }, index (status)}
    {const { label, tone, icon } = $derived(statusStyle(status))}
    {const text = $derived(`${formatCount(count)} ${label.toLowerCase()}`)}
    {#if index === 0}
      <Status {status} label={text} />
    {:else}
      <small data-tone={tone} role="img" aria-label={text} title={text}>
        <Icon name={icon} size={12} />{formatCount(count)}
      </small>
    {/if}
  {/each}
</div>

<style>
  /* A count that does not fit wraps out of view, because a clipped number would mislead. */
  div {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: 6px;
    max-height: 24px;
    overflow: hidden;
  }
  small {
    position: relative;
    display: flex;
    align-items: center;
    gap: 2px;
    color: var(--tone);
  }
</style>
