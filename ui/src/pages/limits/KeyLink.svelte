<!-- @component A key of a limit, as a link to its holders and waiters. -->
<script lang="ts">
  import { href } from "../../lib/router.svelte";
  import { formatKey } from "./keys";

  let { name, key, row = false }: { name: string; key: string; row?: boolean } = $props();
</script>

<a class="mono" dir="auto" href={href(["limits", name], { key })} data-row={row ? "" : undefined}>{formatKey(key)}</a>

<style>
  a {
    white-space: pre-wrap;
    overflow-wrap: anywhere;
  }
  :global(td) > a {
    display: inline-block;
    min-width: 7rem;
  }
</style>
