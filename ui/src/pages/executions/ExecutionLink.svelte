<!-- An execution id. It is a link if the caller may read executions. -->
<script lang="ts">
  import { href } from "../../lib/router.svelte";
  import { can } from "../../lib/session.svelte";

  let { id, unit, tab, row = false }: { id: string; unit?: string; tab?: string; row?: boolean } = $props();
</script>

{#if can("read")}
  <a class="mono" href={href(["executions", id], { tab, unit })} data-row={row ? "" : undefined}>{id}</a>
{:else}
  <span class="mono">{id}</span>
{/if}

<style>
  .mono {
    overflow-wrap: anywhere;
  }
</style>
