<!-- @component The latest requests to a webhook, with their outcomes. -->
<script lang="ts">
  import Card from "../../components/Card.svelte";
  import Empty from "../../components/Empty.svelte";
  import Loaded from "../../components/Loaded.svelte";
  import LongTable from "../../components/LongTable.svelte";
  import Message from "../../components/Message.svelte";
  import Status from "../../components/Status.svelte";
  import Time from "../../components/Time.svelte";
  import { get } from "../../lib/api";
  import { resource } from "../../lib/resource.svelte";
  import type { WebhookDelivery } from "../../lib/schemas";
  import ExecutionLink from "../executions/ExecutionLink.svelte";
  import CorrelationKey from "../signals/CorrelationKey.svelte";

  let { name, workflow }: { name: string; workflow: string } = $props();
  const list = resource(
    (signal) => get<{ deliveries?: WebhookDelivery[] }>(`webhooks/${name}/deliveries`, {}, signal),
    {
      intervalMs: 3000,
    },
  );
</script>

<Card title="Recent deliveries">
  <Loaded resource={list}>
    {#snippet children({ deliveries = [] })}
      {#if deliveries.length}
        <LongTable label="Recent deliveries" items={[...deliveries.entries()]} key={([index]) => index}>
          {#snippet head()}<th>Received</th><th>Outcome</th><th class="minor">Delivery id</th><th>Details</th>{/snippet}
          {#snippet cells([, delivery])}
            {const { execution_id, key, error_code, error_message = "" } = $derived(delivery)}
            <td class="nowrap"><Time ms={delivery.received_at_ms} /></td>
            <td><Status status={delivery.outcome} /></td>
            <td class="minor mono id">{delivery.delivery_id ?? "–"}</td>
            <td class="details">
              <div class="row">
                {#if execution_id}<ExecutionLink id={execution_id} row />{/if}
                {#if key}<span class="muted">Key</span><CorrelationKey {workflow} {key} />{/if}
              </div>
              {#if error_code}<p class="sentence">
                  <Message text={error_message} /> <code class="muted">({error_code})</code>
                </p>{/if}
            </td>
          {/snippet}
        </LongTable>
      {:else}
        <Empty title="No recent deliveries">Give the URL and the secret to the sender.</Empty>
      {/if}
    {/snippet}
  </Loaded>
</Card>

<style>
  .id {
    width: 20rem;
    min-width: 10rem;
    overflow-wrap: anywhere;
  }
  .details {
    min-width: min(18rem, 30vw);
    overflow-wrap: anywhere;
  }
</style>
