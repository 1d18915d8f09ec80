<!-- @component Shell commands, one per line, that can be copied. -->
<script lang="ts">
  import CopyButton from "./CopyButton.svelte";

  let { text }: { text: string } = $props();
</script>

<div>
  <pre>{#each text.split("\n") as line, index (index)}<code>{line}</code>{/each}</pre>
  <CopyButton {text} label="Copy command" />
</div>

<style>
  div {
    display: flex;
    align-items: start;
    gap: 8px;
    padding: 4px 4px 4px 12px;
    border: 1px solid var(--border);
    border-radius: 6px;
    background: var(--surface-2);
    color: var(--text);
    text-align: left;
  }
  pre {
    flex: 1;
    padding: 4px 0;
    white-space: pre-wrap;
    overflow-wrap: anywhere;
  }
  code {
    display: block;
  }
  code::before {
    content: "$ " / "";
    color: var(--muted);
  }
</style>
