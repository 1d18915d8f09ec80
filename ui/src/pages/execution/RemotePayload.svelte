<!-- @component A payload that is fetched when it is shown. -->
<script lang="ts">
  import type { Component } from "svelte";
  import Hidden from "../../components/Hidden.svelte";
  import Loaded from "../../components/Loaded.svelte";
  import Payload from "../../components/Payload.svelte";
  import { resource } from "../../lib/resource.svelte";
  import { seesPayloads } from "../../lib/session.svelte";

  interface Props {
    name: string;
    load: (signal: AbortSignal) => Promise<unknown>;
    View?: Component<{ value: unknown; name: string }>;
  }

  let { name, load, View = Payload }: Props = $props();
  const payload = resource(async (signal) => (seesPayloads() ? ((await load(signal)) ?? null) : null));
</script>

{#if seesPayloads()}
  <Loaded resource={payload}><View value={payload.data} {name} /></Loaded>
{:else}
  <Hidden />
{/if}
