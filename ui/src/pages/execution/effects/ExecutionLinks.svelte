<!-- @component Links to the effects of the first few executions of a list. -->
<script lang="ts">
  import { formatCount } from "../../../lib/format";
  import ExecutionLink from "../../executions/ExecutionLink.svelte";

  const SHOWN = 5;

  let { ids }: { ids: string[] } = $props();
</script>

{#each ids.slice(0, SHOWN) as id, index (index)}{index ? ", " : ""}<ExecutionLink {id} tab="effects" />{/each}
{#if ids.length > SHOWN}and {formatCount(ids.length - SHOWN)} more{/if}
