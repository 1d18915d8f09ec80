<script lang="ts">
  import Status from "../../components/Status.svelte";
  import type { BatchMessage } from "../../lib/schemas";

  let { batch }: { batch: BatchMessage } = $props();
</script>

{#if batch.stopped}
  <Status status="cancelled" label="Stopped" />
{:else if batch.status === "DONE" && batch.failed > 0}
  <Status status={batch.done > 0 ? "incomplete" : "failed"} label={batch.done > 0 ? "Partly failed" : undefined} />
{:else}
  <Status status={batch.status} />
{/if}
