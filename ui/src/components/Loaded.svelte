<!-- @component The data of a resource, or its placeholder or error. Stale data stays, below a banner. -->
<script lang="ts" generics="T">
  import type { Snippet } from "svelte";
  import type { Resource } from "../lib/resource.svelte";
  import { formatTime } from "../lib/time.svelte";
  import ErrorBanner from "./ErrorBanner.svelte";
  import Skeleton from "./Skeleton.svelte";

  let { resource, children }: { resource: Resource<T>; children: Snippet<[T]> } = $props();
  const hasData = $derived(resource.data !== undefined);
  // The sign-in dialog reports a refused credential.
  const error = $derived(resource.error?.status === 401 ? undefined : resource.error);
</script>

{#if error}
  <ErrorBanner {error} tone={hasData ? "warning" : "danger"} onretry={resource.refresh}>
    <p class="muted">
      {#if hasData && resource.updatedMs}Showing data from {formatTime(resource.updatedMs)}.{/if}
      {#if error.transient}Trying again automatically.{/if}
    </p>
  </ErrorBanner>
{/if}
{#if resource.data !== undefined}
  {@render children(resource.data)}
{:else if !error}
  <Skeleton />
{/if}
