<!-- @component A JSON value as text. A large one is shown in parts, but copied and downloaded whole. -->
<script lang="ts">
  import { download } from "../lib/download";
  import { formatBytes, formatCount } from "../lib/format";
  import { formatJson } from "../lib/json";
  import { seesPayloads } from "../lib/session.svelte";
  import CopyButton from "./CopyButton.svelte";
  import Hidden from "./Hidden.svelte";
  import Icon from "./Icon.svelte";

  interface Props {
    value: unknown;
    name: string;
    /** If true, the value is a text whose lines are shown as they are. */
    plain?: boolean;
  }

  let { value, name, plain = false }: Props = $props();
  let limit = $state(20_000);
  const text = $derived(plain ? String(value) : formatJson(value, 2));
  const file = $derived(name.endsWith(".json") ? name : `${name}.${plain ? "txt" : "json"}`);
  const isHidden = $derived(!seesPayloads() && formatJson(value) === '{"redacted":true}');
</script>

{#if isHidden}<Hidden />{:else}
  <div class="payload">
    <div class="body">
      <!-- svelte-ignore a11y_no_noninteractive_tabindex (keyboard users must be able to scroll it) -->
      <pre class={{ plain }} tabindex="0" role="group" aria-label={name}>{text.slice(0, limit)}</pre>
      <CopyButton {text} label="Copy {name}" />
      <button
        type="button"
        class="icon-button"
        aria-label="Download {name}"
        title="Download {name}"
        onclick={() => download(file, [text, "\n"])}
      >
        <Icon name="download" size={14} />
      </button>
    </div>
    {#if text.length > limit}
      <div class="more row spread">
        <span class="muted">First {formatCount(limit)} characters of {formatBytes(new Blob([text]).size)}</span>
        <button type="button" class="button small" onclick={() => (limit *= 3)}>Show more</button>
      </div>
    {/if}
  </div>
{/if}

<style>
  .payload {
    min-width: 0;
    border: 1px solid var(--border);
    border-radius: 6px;
    background: var(--surface-2);
  }
  .body {
    display: flex;
    align-items: start;
    padding: 4px;
  }
  pre {
    flex: 1;
    max-height: 22rem;
    padding: 4px 8px;
    overflow: auto;
    white-space: pre-wrap;
    overflow-wrap: anywhere;
  }
  .plain {
    max-height: 32rem;
    white-space: pre;
  }
  .more {
    padding: 6px 12px;
    border-top: 1px solid var(--border);
  }
</style>
