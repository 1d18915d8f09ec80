<!-- @component The page of all webhooks. -->
<script lang="ts">
  import Empty from "../../components/Empty.svelte";
  import Icon from "../../components/Icon.svelte";
  import Loaded from "../../components/Loaded.svelte";
  import LongTable from "../../components/LongTable.svelte";
  import Page from "../../components/Page.svelte";
  import Time from "../../components/Time.svelte";
  import { get } from "../../lib/api";
  import { resource } from "../../lib/resource.svelte";
  import { href, navigate } from "../../lib/router.svelte";
  import type { Webhook } from "../../lib/schemas";
  import { can, canCall } from "../../lib/session.svelte";
  import EditDialog from "./EditDialog.svelte";
  import { formatAction, formatScheme } from "./labels";
  import SecretDialog from "./SecretDialog.svelte";

  const list = resource((signal) => get<{ webhooks?: Webhook[] }>("webhooks", {}, signal), { intervalMs: 10_000 });
  const canCreate = $derived(canCall("createWebhook") && (can("start") || can("signal")));
  let creating = $state(false);
  let created = $state.raw<Webhook>();
  const show = ({ name }: Webhook) => navigate(href(["webhooks", name]));
</script>

<Page title="Webhooks">
  {#snippet actions()}
    {#if canCreate}
      <button class="button primary" onclick={() => (creating = true)}><Icon name="plus" />New webhook</button>
    {/if}
  {/snippet}
  <Loaded resource={list}>
    {#snippet children({ webhooks = [] })}
      <div class="card">
        {#if webhooks.length}
          <LongTable label="Webhooks" items={webhooks} key={({ name }) => name} first={100}>
            {#snippet head()}
              <th>Webhook</th><th>Workflow</th><th>Action</th><th class="minor">Signature</th><th class="minor number">
                Changed
              </th>
            {/snippet}
            {#snippet cells({ name, settings, updated_at_ms })}
              <td><a class="mono nowrap" data-row href={href(["webhooks", name])}>{name}</a></td>
              <td class="nowrap">{settings.workflow}</td>
              <td class="nowrap">{formatAction(settings)}</td>
              <td class="minor nowrap">{formatScheme(settings)}</td>
              <td class="minor number muted"><Time ms={updated_at_ms} relative /></td>
            {/snippet}
          </LongTable>
        {:else}
          <Empty title="No webhooks yet">
            A webhook is a URL at which a signed request starts a workflow or sends a signal.
            {#if canCreate}Choose “New webhook” to create one.{/if}
          </Empty>
        {/if}
      </div>
    {/snippet}
  </Loaded>
</Page>

{#if creating}
  <EditDialog
    onsaved={(saved) => (saved.secret ? (created = saved) : show(saved))}
    onclose={() => (creating = false)}
  />
{:else if created}
  <SecretDialog webhook={created} onclose={() => created && show(created)} />
{/if}
