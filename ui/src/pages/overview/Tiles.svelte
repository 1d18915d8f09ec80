<!-- The count of each kind of problem, including the empty ones. -->
<script lang="ts">
  import Icon from "../../components/Icon.svelte";
  import { formatCount } from "../../lib/format";
  import { href } from "../../lib/router.svelte";
  import type { ProblemGroup } from "../../lib/schemas";
  import { statusStyle } from "../../lib/status";
  import type { Filter } from "../executions/filter";

  let { groups, filterOf }: { groups: ProblemGroup[]; filterOf: (kind: string) => Filter } = $props();
</script>

<div>
  {#each groups as { kind, count, at_least } (kind)}
    {const { label, icon, tone } = $derived(statusStyle(kind))}
    <a class="card" href={href(["executions"], filterOf(kind))} data-tone={count > 0 || at_least ? tone : "neutral"}>
      <span><Icon name={icon} size={14} />{label}</span>
      <strong class={{ zero: !count && !at_least }}>
        {!count && at_least ? "Unknown" : formatCount(count, at_least)}
      </strong>
    </a>
  {/each}
</div>

<style>
  div {
    display: flex;
    flex-wrap: wrap;
    gap: 8px;
  }
  a {
    flex: 1 1 7rem;
    min-width: max-content;
    padding: 10px 14px 6px;
    color: var(--tone);
    text-decoration: none;
  }
  a:hover {
    border-color: var(--accent);
  }
  span {
    display: flex;
    align-items: center;
    gap: 6px;
    font-size: 0.75rem;
  }
  strong {
    font-size: 1.5rem;
    font-variant-numeric: tabular-nums;
  }
  .zero {
    font-weight: 400;
  }
</style>
