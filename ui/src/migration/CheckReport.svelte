<!-- @component The number of executions that can be migrated, and the obstacles of the others. -->
<script lang="ts">
  import Finding from "../components/Finding.svelte";
  import Status from "../components/Status.svelte";
  import { formatCount, plural } from "../lib/format";
  import ExecutionLink from "../pages/executions/ExecutionLink.svelte";
  import type { FindingGroup, MigrationCheck } from "./check";

  let { check }: { check: MigrationCheck } = $props();
</script>

{#snippet findings(status: string, verb: string, groups: FindingGroup[] = [])}
  {#each groups as { message, count, execution_ids = [] } (message)}
    <Finding {status} {message}>
      <p class="row muted">
        {verb}
        {plural(count, "execution")}{count > execution_ids.length ? ", such as" : ":"}
        {#each execution_ids as id (id)}<ExecutionLink {id} />{/each}
      </p>
    </Finding>
  {/each}
{/snippet}

<div class="row">
  <Status status={check.movable ? "succeeded" : "cancelled"} label="{formatCount(check.movable)} can move" />
  {#if check.refused}<Status status="failed" label="{formatCount(check.refused)} cannot move" />{/if}
  {#if check.unchanged}<Status status="skipped" label="{formatCount(check.unchanged)} unchanged" />{/if}
</div>
{@render findings("failed", "Blocks", check.obstacles)}
{@render findings("warning", "Affects", check.warnings)}
{#if check.refused && check.movable}
  <small class="muted">Those that cannot move keep their version, and the batch counts them as failed.</small>
{/if}

<style>
  p {
    row-gap: 0;
    line-height: 24px;
  }
</style>
