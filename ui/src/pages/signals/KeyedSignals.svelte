<!-- @component A workflow's undelivered keyed signals, or the signals and waits of the query parameter `key`. -->
<script lang="ts">
  import Banner from "../../components/Banner.svelte";
  import Card from "../../components/Card.svelte";
  import Empty from "../../components/Empty.svelte";
  import KeyLookup from "../../components/KeyLookup.svelte";
  import Loaded from "../../components/Loaded.svelte";
  import { get } from "../../lib/api";
  import { resource } from "../../lib/resource.svelte";
  import { route, setQuery } from "../../lib/router.svelte";
  import type { ListKeyedSignalsResponse } from "../../lib/schemas";
  import { can, canCall } from "../../lib/session.svelte";
  import DeleteSignals from "./DeleteSignals.svelte";
  import SignalTable from "./SignalTable.svelte";
  import Waits from "./Waits.svelte";

  const KEY_BYTES_MAX = 1024;
  const LIMIT = 100;

  let { workflow }: { workflow: string } = $props();
  const selected = $derived(route.query.get("key") || undefined);
  const list = resource((signal) => load(selected, signal), { intervalMs: 3000 });

  async function load(
    key: string | undefined,
    signal: AbortSignal,
  ): Promise<Partial<ListKeyedSignalsResponse> & { key?: string }> {
    if (!key && !can("list")) return {};
    const path = `signals/${encodeURIComponent(workflow)}`;
    return { ...(await get<ListKeyedSignalsResponse>(path, { key, limit: LIMIT }, signal)), key };
  }
</script>

<div class="row">
  <KeyLookup {selected} maxBytes={KEY_BYTES_MAX} />
  {#if selected && can("list")}<button class="button" onclick={() => setQuery({ key: undefined })}>
      All keys
    </button>{/if}
  {#if selected && canCall("deleteKeyedSignals")}
    <DeleteSignals {workflow} key={selected} onchange={list.refresh} />
  {/if}
</div>
<Loaded resource={list}>
  {#snippet children({ key, signals = [], waits = [], truncated })}
    {#if truncated}<Banner>
        There are more {key ? "signals or waits" : "signals"}. At most {LIMIT} are listed.
      </Banner>{/if}
    <Card title={key ? "Signals" : "Undelivered signals"} note="Newest first">
      {#if signals.length}
        <SignalTable {workflow} {signals} />
      {:else if key}
        <Empty title="No signals with this key">Keys are compared exactly, including case and spaces.</Empty>
      {:else if !can("list")}
        <Empty title="Look up a key">Listing all keys needs the action <code>list</code>.</Empty>
      {:else}
        <Empty title="No undelivered signals">
          A signal is kept here until a wait has its key. Look up a key to see its delivered signals and open waits.
        </Empty>
      {/if}
    </Card>
    {#if key}<Waits {waits} />{/if}
  {/snippet}
</Loaded>
