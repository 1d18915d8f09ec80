<!-- @component A highlighted message. -->
<script lang="ts">
  import type { Snippet } from "svelte";
  import type { Tone } from "../lib/status";
  import Icon from "./Icon.svelte";

  const ICONS = { ok: "check", danger: "error", warning: "warning", info: "info", neutral: "info" } as const;

  let { tone = "info", action, children }: { tone?: Tone; action?: Snippet; children: Snippet } = $props();
</script>

<div class="banner" data-tone={tone} role={tone === "danger" ? "alert" : "status"}>
  <span><Icon name={ICONS[tone]} /></span>
  <div class="text">{@render children()}</div>
  {@render action?.()}
</div>

<style>
  .banner {
    display: flex;
    flex-wrap: wrap;
    align-items: baseline;
    gap: 10px;
    padding: 10px 14px;
    border: 1px solid color-mix(in srgb, var(--tone) 28%, var(--tone-bg));
    border-radius: var(--radius);
    background: var(--tone-bg);
  }
  span {
    color: var(--tone);
  }
  .text {
    flex: 1 1 11rem;
    min-width: 0;
    overflow-wrap: anywhere;
  }
  .text :global(a:not(.button)) {
    text-decoration: underline;
  }
</style>
