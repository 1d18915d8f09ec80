<!-- @component The page of one webhook. -->
<script lang="ts">
  import Loaded from "../../components/Loaded.svelte";
  import Page from "../../components/Page.svelte";
  import Status from "../../components/Status.svelte";
  import { get } from "../../lib/api";
  import { resource } from "../../lib/resource.svelte";
  import { href } from "../../lib/router.svelte";
  import type { Webhook } from "../../lib/schemas";
  import Actions from "./Actions.svelte";
  import Deliveries from "./Deliveries.svelte";
  import Settings from "./Settings.svelte";

  let { id }: { id: string } = $props();
  const current = resource((signal) => get<Webhook>(`webhooks/${encodeURIComponent(id)}`, {}, signal), {
    intervalMs: 5000,
  });
  const deleted = $derived(current.error?.code === "WEBHOOK_NOT_FOUND");
</script>

<Page title={id} crumbs={[{ label: "Webhooks", href: href(["webhooks"]) }]}>
  {#snippet badge()}
    {#if current.data && deleted}<Status status="deleted" />{/if}
  {/snippet}
  {#snippet actions()}
    {#if current.data && !deleted}<Actions webhook={current.data} onchange={current.refresh} />{/if}
  {/snippet}
  <Loaded resource={current}>
    {#snippet children(webhook)}
      <Settings {webhook} />
      {#if !deleted}<Deliveries name={id} workflow={webhook.settings.workflow} />{/if}
    {/snippet}
  </Loaded>
</Page>
