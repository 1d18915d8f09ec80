<!-- The count of each kind of problem that exists, or that an incomplete count cannot rule out. -->
<script lang="ts">
  import Icon from "../../components/Icon.svelte";
  import { formatCount } from "../../lib/format";
  import { href } from "../../lib/router.svelte";
  import type { ProblemGroup } from "../../lib/schemas";
  import { statusStyle } from "../../lib/status";
  import type { Filter } from "../executions/filter";

  let { groups, filterOf }: { groups: ProblemGroup[]; filterOf: (kind: string) => Filter } = $props();
  const shown = $derived(groups.filter(({ count, at_least }) => count > 0 || at_least));
</script>

{#if shown.length > 0}<div>
    {#each shown as { kind, count, at_least } (kind)}
      {const { label, icon, tone } = $derived(statusStyle(kind))}
      <a class="card" href={href(["executions"], filterOf(kind))} data-tone={count > 0 ? tone : "neutral"}>
        <span><Icon name={icon} size={14} />{label}</span>
        <strong class={{ zero: !count }}>
          {!count && at_least ? "Unknown" : formatCount(count, at_least)}
        </strong>
      </a>
    {/each}
  </div>{/if}

<style>
  div {
    display: grid;
    grid-template-columns: repeat(auto-fill, minmax(min(13rem, 45%), 1fr));
    gap: 8px;
  }
  a {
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
