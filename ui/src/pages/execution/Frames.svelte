<!-- @component The application's frames in a stack trace, if libraries would bury them. -->
<script lang="ts">
  import { applicationFrames } from "./frames";

  const MAX_FRAMES = 8;

  let { stack }: { stack: unknown } = $props();
  const frames = $derived(typeof stack === "string" ? applicationFrames(stack).slice(0, MAX_FRAMES) : []);
</script>

{#if frames.length}
  <ol class="mono" aria-label="Frames of your code, innermost first">
    {#each frames as { place, name, code }, index (index)}
      <li>
        <strong>{place}</strong>
        {#if name}<span class="muted">in {name}</span>{/if}
        {#if code}<div>{code}</div>{/if}
      </li>
    {/each}
  </ol>
{/if}

<style>
  ol {
    padding: 8px 12px;
    border: 1px solid var(--border);
    border-radius: 6px;
    background: var(--surface);
    list-style: none;
    overflow-wrap: anywhere;
  }
  div {
    padding-left: 2ch;
  }
</style>
