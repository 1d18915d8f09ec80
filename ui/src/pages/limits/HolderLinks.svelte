<!-- @component The first holders of a key as a phrase. The node names only those that the caller may list. -->
<script lang="ts">
  import { formatCount, plural } from "../../lib/format";
  import { href } from "../../lib/router.svelte";
  import type { LimitKey } from "../../lib/schemas";

  let { usage, first }: { usage: LimitKey; first: number } = $props();
  const shown = $derived(usage.holders?.slice(0, first) ?? []);
</script>

{#each shown as { execution_id: id, unit }, index (index)}
  {index ? ", " : ""}<a class="mono" href={href(["executions", id], { unit })}>{unit ? `${id} ${unit}` : id}</a>
{/each}
{#if !shown.length}
  {plural(usage.held, "holder")} that you cannot list
{:else if usage.held > shown.length}
  and {formatCount(usage.held - shown.length)} more
{/if}

<style>
  a {
    text-decoration: underline;
  }
</style>
