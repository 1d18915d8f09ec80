<!-- @component The page of one limit. The query parameter `key` narrows it to one key. -->
<script lang="ts">
  import Banner from "../../components/Banner.svelte";
  import Figures from "../../components/Figures.svelte";
  import Loaded from "../../components/Loaded.svelte";
  import Page from "../../components/Page.svelte";
  import Status from "../../components/Status.svelte";
  import { get } from "../../lib/api";
  import { formatCount } from "../../lib/format";
  import { resource } from "../../lib/resource.svelte";
  import { href, route } from "../../lib/router.svelte";
  import type { GetLimitResponse } from "../../lib/schemas";
  import Actions from "./Actions.svelte";
  import KeyLink from "./KeyLink.svelte";
  import KeyTable from "./KeyTable.svelte";
  import { INVALID_KEY, limitStatus } from "./labels";
  import PartialUsage from "./PartialUsage.svelte";
  import Permits from "./Permits.svelte";
  import Settings from "./Settings.svelte";

  let { id }: { id: string } = $props();
  const current = resource((signal) => load(route.query.get("key") ?? undefined, signal), { intervalMs: 3000 });
  const deleted = $derived(current.error?.code === "LIMIT_NOT_FOUND");

  async function load(key: string | undefined, signal: AbortSignal): Promise<GetLimitResponse & { selected?: string }> {
    const details = await get<GetLimitResponse>(`limits/${encodeURIComponent(id)}`, { key }, signal);
    // A link to a key can outlive the key expression.
    return key && !details.limit.settings.key ? load(undefined, signal) : { ...details, selected: key };
  }
</script>

<Page title={id} crumbs={[{ label: "Limits", href: href(["limits"]) }]}>
  {#snippet badge()}
    {#if current.data}<Status {...deleted ? { status: "deleted" } : limitStatus(current.data.limit)} />{/if}
  {/snippet}
  {#snippet actions()}
    {#if current.data && !deleted}<Actions limit={current.data.limit} onchange={current.refresh} />{/if}
  {/snippet}
  <Loaded resource={current}>
    {#snippet children({ limit, keys = [], sampled, selected })}
      {const { settings, usage } = $derived(limit)}
      <PartialUsage limits={[limit]} />
      {#if usage.key_error}
        <Banner tone="warning">
          <strong>The key expression failed:</strong>
          {usage.key_error}
          <p>The affected work shares the key <KeyLink name={id} key={INVALID_KEY} />.</p>
        </Banner>
      {/if}
      <Figures
        figures={{
          Holders: formatCount(usage.held, usage.partial),
          Waiters: formatCount(usage.waiting, usage.partial),
          ...(settings.key && { "Keys in use": formatCount(usage.keys, usage.partial) }),
        }}
      />
      <Settings {limit} />
      {#if settings.key}<KeyTable {limit} {keys} {sampled} {selected} />{/if}
      {#if !settings.key || (selected !== undefined && keys.length)}<Permits usage={keys.at(0)} />{/if}
    {/snippet}
  </Loaded>
</Page>
