<!-- @component The consequences of an action, in order. -->
<script lang="ts">
  import Finding from "../../../components/Finding.svelte";
  import type { Effect } from "../../../lib/schemas";

  const STATUSES: Record<string, string> = {
    run: "running",
    revise: "warning",
    warning: "warning",
    wait: "waiting",
    buffer: "waiting",
    complete: "succeeded",
    skip: "skipped",
    fail: "failed",
    suspend: "suspended",
    cancel: "cancelled",
    compensate: "compensating",
  };

  let { effects = [] }: { effects?: Effect[] } = $props();
</script>

{#each effects as { kind, message }, index (index)}<Finding status={STATUSES[kind] ?? "continued"} {message} />{/each}
