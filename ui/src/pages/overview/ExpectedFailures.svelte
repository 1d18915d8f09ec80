<!-- @component The failures that their workflows expect, by workflow and error code. -->
<script lang="ts">
  import { executionCount } from "../../bulk/actions";
  import Card from "../../components/Card.svelte";
  import { formatCount } from "../../lib/format";
  import { href } from "../../lib/router.svelte";
  import type { ProblemGroup } from "../../lib/schemas";
  import { expectedFailureFilter } from "./triage";

  let { group, sinceMs, isPartial }: { group: ProblemGroup; sinceMs?: number; isPartial: boolean } = $props();

  const atLeast = $derived(group.at_least || isPartial);
  const causes = $derived(group.causes ?? []);
  const unlisted = $derived(causes.reduce((rest, cause) => rest - cause.count, group.count));
</script>

<Card title="Expected failures" note="{executionCount(group.count, atLeast)}, not counted as problems">
  <ul class="card-body row">
    {#each causes as cause (JSON.stringify([cause.workflow, cause.problem.error_code]))}
      <li>
        <a href={href(["executions"], expectedFailureFilter(cause, sinceMs))} data-row>
          <strong>{formatCount(cause.count, atLeast)}</strong>
          {cause.problem.error_code} in {cause.workflow}
        </a>
      </li>
    {/each}
    {#if unlisted > 0}<li class="muted">{formatCount(unlisted, atLeast)} with rarer causes</li>{/if}
  </ul>
</Card>

<style>
  ul {
    column-gap: 32px;
    list-style: none;
    line-height: 24px;
    overflow-wrap: anywhere;
  }
</style>
