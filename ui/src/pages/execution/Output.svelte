<!-- @component An output. Its prose, such as a model's answer, comes first, whole and with real line breaks. -->
<script lang="ts">
  import Payload from "../../components/Payload.svelte";
  import { textsIn } from "./texts";

  /** Longer texts scroll, so that the JSON stays within reach. */
  const UNBOUNDED_CHARACTERS = 5000;

  let { value, name }: { value: unknown; name: string } = $props();
</script>

<div class="stack">
  {#each textsIn(value) as { path, text }, index (index)}
    <div>
      {#if path}<small class="mono muted">{path}</small>{/if}
      <!-- svelte-ignore a11y_no_noninteractive_tabindex (keyboard users must be able to scroll it) -->
      <p
        class={{ long: text.length > UNBOUNDED_CHARACTERS }}
        tabindex="0"
        role="group"
        aria-label="Text of {path || name}"
      >
        {text}
      </p>
    </div>
  {/each}
  <Payload {value} {name} />
</div>

<style>
  p {
    padding-left: 10px;
    border-left: 3px solid var(--border);
    white-space: pre-wrap;
    overflow-wrap: anywhere;
  }
  .long {
    max-height: 80vh;
    overflow-y: auto;
  }
</style>
