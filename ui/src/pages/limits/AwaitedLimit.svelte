<!-- @component The limit and key that a unit or an execution waits for, with the key's holders. -->
<script lang="ts">
  import Time from "../../components/Time.svelte";
  import { formatCount } from "../../lib/format";
  import { href } from "../../lib/router.svelte";
  import type { LimitWait } from "../../lib/schemas";
  import { session } from "../../lib/session.svelte";
  import HolderLinks from "./HolderLinks.svelte";
  import KeyLink from "./KeyLink.svelte";
  import { formatKey } from "../../lib/keys";
  import { formatCapacity } from "./labels";

  let { wait }: { wait: LimitWait } = $props();
  const { name, key, key_error, usage } = $derived(wait);
  // The node hides task limits and their usage from a caller who is restricted to some workflows.
  const canOpen = $derived(!!usage || session.caller?.workflows?.includes("*"));
</script>

<dl class="facts">
  <dt>Limit</dt>
  <dd>
    {#if canOpen}<a class="mono" href={href(["limits", name])}>{name}</a>{:else}<code>{name}</code>{/if}
    {#if usage}<span class="muted">allows {formatCapacity(usage)}; {formatCount(usage.waiting)} waiting</span>{/if}
  </dd>
  {#if key}
    <dt>Key</dt>
    <dd>
      {#if canOpen}<KeyLink {name} {key} />{:else}<code>{formatKey(key)}</code>{/if}
    </dd>
  {/if}
  {#if key_error}
    <dt>Key error</dt>
    <dd>{key_error}</dd>
  {/if}
  {#if usage?.held}
    <dt>Held by</dt>
    <dd><HolderLinks {usage} first={5} /></dd>
  {/if}
  {#if usage?.next_grant_at_ms}
    <dt>Next permit</dt>
    <dd><Time ms={usage.next_grant_at_ms} /></dd>
  {/if}
</dl>

<style>
  dl {
    gap: 4px 16px;
    margin-top: 4px;
  }
</style>
