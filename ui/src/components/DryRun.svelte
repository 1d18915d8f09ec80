<!-- @component The result of a dry run in a dialog. `hint` stands in for it while the form is incomplete. -->
<script lang="ts" generics="T">
  import type { Snippet } from "svelte";
  import type { Resource } from "../lib/resource.svelte";
  import ErrorBanner from "./ErrorBanner.svelte";

  let { result, hint, children }: { result: Resource<T | undefined>; hint: string; children: Snippet<[T]> } = $props();
</script>

<section class="stack" aria-label="Preview" aria-live="polite" aria-busy={result.loading}>
  <div class="row spread">
    <h3>Preview</h3>
    <small class="muted">{result.loading ? "Loading…" : "A preview changes nothing"}</small>
  </div>
  {#if result.error}
    <ErrorBanner error={result.error} tone="warning" />
  {:else if result.data}
    {@render children(result.data)}
  {:else if !result.loading}
    <p class="muted">{hint}</p>
  {/if}
</section>

<style>
  section {
    gap: 8px;
    min-height: 6.5rem;
    padding: 12px 14px;
    border: 1px solid var(--border);
    border-radius: var(--radius);
    background: var(--surface-2);
    overflow-wrap: anywhere;
  }
  [aria-busy="true"] {
    color: var(--muted);
  }
</style>
