<!-- @component A field that sets the query parameter `key`. -->
<script lang="ts">
  import { formatCount } from "../lib/format";
  import { formatKey, parseKey } from "../lib/keys";
  import { setQuery } from "../lib/router.svelte";

  let { selected, maxBytes }: { selected?: string; maxBytes: number } = $props();
  // The extra step keeps a poll from resetting the field while the user types.
  const selectedText = $derived(selected === undefined ? "" : formatKey(selected));
  let text = $derived(selectedText);
  const isTooLong = $derived(new TextEncoder().encode(parseKey(text)).length > maxBytes);

  function onsubmit(event: SubmitEvent) {
    event.preventDefault();
    setQuery({ key: text.trim() ? parseKey(text) : undefined });
  }
</script>

<form class="row" {onsubmit}>
  {#if isTooLong}<small role="alert">A key has at most {formatCount(maxBytes)} bytes.</small>{/if}
  <input aria-label="Exact key" placeholder="Exact key" autocapitalize="off" spellcheck="false" bind:value={text} />
  <button class="button" disabled={isTooLong}>Look up</button>
</form>
