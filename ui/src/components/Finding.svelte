<!-- @component One line of a preview or a report, with the icon of a status. -->
<script lang="ts">
  import type { Snippet } from "svelte";
  import { statusStyle } from "../lib/status";
  import Icon from "./Icon.svelte";
  import Message from "./Message.svelte";

  let { status, message, children }: { status: string; message: string; children?: Snippet } = $props();
  const { tone, icon } = $derived(statusStyle(status));
</script>

<div class="finding">
  <span data-tone={tone}><Icon name={icon} size={14} /></span>
  <div>
    <p class="sentence"><Message text={message} /></p>
    {@render children?.()}
  </div>
</div>

<style>
  .finding {
    display: grid;
    grid-template-columns: auto minmax(0, 1fr);
    gap: 8px;
    font-size: 0.8125rem;
    overflow-wrap: anywhere;
  }
  span {
    color: var(--tone);
  }
</style>
