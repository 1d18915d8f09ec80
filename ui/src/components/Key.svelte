<!-- @component A limit key or a correlation key. It is a link if `href` is given. -->
<script lang="ts">
  import { formatKey } from "../lib/keys";

  let { key, href, row = false }: { key: string; href?: string; row?: boolean } = $props();
</script>

<svelte:element this={href ? "a" : "span"} class="mono" dir="auto" {href} data-row={row ? "" : undefined}>
  {formatKey(key)}
</svelte:element>

<style>
  .mono {
    white-space: pre-wrap;
    overflow-wrap: anywhere;
  }
  :global(td) > .mono {
    display: inline-block;
    min-width: 7rem;
  }
</style>
