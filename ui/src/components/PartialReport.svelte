<!-- @component A warning if a report omits shards. Its children say what is missing. -->
<script lang="ts">
  import type { Snippet } from "svelte";
  import { shardsAre } from "../lib/partial";
  import { href } from "../lib/router.svelte";
  import { canCall } from "../lib/session.svelte";
  import Banner from "./Banner.svelte";

  let { shards = [], children }: { shards?: number[]; children: Snippet } = $props();
</script>

{#if shards.length > 0}
  <Banner tone="warning">
    <strong>{shardsAre(shards)} unavailable, so this report is incomplete.</strong>
    {@render children()}
    {#if canCall("cluster")}<a href={href(["cluster"])}>Check the cluster</a>{/if}
  </Banner>
{/if}
