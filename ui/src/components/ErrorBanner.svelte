<!-- @component An error, with the validation faults or the obstacles that it lists. -->
<script lang="ts">
  import type { Snippet } from "svelte";
  import { headline, toApiError } from "../lib/errors";
  import Banner from "./Banner.svelte";

  interface Props {
    error: unknown;
    tone?: "danger" | "warning";
    onretry?: () => void;
    children?: Snippet;
  }

  let { error, tone = "danger", onretry, children }: Props = $props();
  const failure = $derived(toApiError(error));
  const faults = $derived(
    (failure.details?.faults ?? failure.details?.obstacles ?? []) as { message: string; path?: string }[],
  );
</script>

<Banner {tone}>
  {#if headline(failure)}<strong>{headline(failure)}</strong>{/if}
  <p class="sentence">
    {failure.message}
    {#if failure.status}<code class="muted">({failure.code})</code>{/if}
  </p>
  {#each faults.filter((fault) => !failure.message.includes(fault.message)) as fault, index (index)}
    <div><code>{fault.path}</code> {fault.message}</div>
  {/each}
  {@render children?.()}
  {#snippet action()}
    {#if onretry}<button type="button" class="button small" onclick={() => onretry()}>Try again</button>{/if}
  {/snippet}
</Banner>
