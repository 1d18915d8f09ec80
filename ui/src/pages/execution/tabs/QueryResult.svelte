<!-- @component The value of a query or an expression. It reloads when the execution changes. -->
<script lang="ts">
  import Banner from "../../../components/Banner.svelte";
  import Loaded from "../../../components/Loaded.svelte";
  import Payload from "../../../components/Payload.svelte";
  import { getRun } from "../run.svelte";

  interface Props {
    name?: string;
    load: (signal: AbortSignal) => Promise<{ value?: unknown; omitted?: string[] }>;
  }

  let { name = "result", load }: Props = $props();
  const run = getRun();
  // A query that waits for a change would hold a second connection. The page of an earlier run has only its poll.
  const revision = $derived(run.isLatest ? `${run.identity}:${run.revision}` : run.explanation.as_of_ms);
  const result = run.watch(
    (signal) => load(signal),
    () => revision,
  );
</script>

<Loaded resource={result}>
  {#snippet children({ value = null, omitted })}
    {#if omitted?.length}
      <Banner tone="warning">The result is too large to return. Evaluate an expression that selects less.</Banner>
    {:else}
      <Payload {value} {name} />
    {/if}
  {/snippet}
</Loaded>
