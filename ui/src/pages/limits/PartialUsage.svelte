<!-- @component A warning if the use of a limit is only partly known. -->
<script lang="ts">
  import Banner from "../../components/Banner.svelte";
  import type { Limit } from "../../lib/schemas";

  let { limits }: { limits: Limit[] } = $props();
</script>

{#if limits.some(({ usage }) => usage.partial)}
  <Banner tone="warning">Some shards did not respond, so the counts may be too low.</Banner>
{/if}
