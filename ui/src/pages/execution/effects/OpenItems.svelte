<!-- @component The open items of one execution, and the actions that close them. -->
<script lang="ts">
  import Card from "../../../components/Card.svelte";
  import Message from "../../../components/Message.svelte";
  import Status from "../../../components/Status.svelte";
  import Time from "../../../components/Time.svelte";
  import { formatCount } from "../../../lib/format";
  import { href } from "../../../lib/router.svelte";
  import type { LedgerItem } from "../../../lib/schemas";
  import { canCall } from "../../../lib/session.svelte";
  import { isAddedStep } from "../keys";
  import { getRun } from "../run.svelte";
  import { runLink, type ItemAction, type ItemGroup } from "./ledger";

  const PAGE_SIZE = 25;

  let { group, onaction }: { group: ItemGroup; onaction: (action: ItemAction) => void } = $props();
  const run = getRun();
  let limit = $state(PAGE_SIZE);
  const isChild = $derived(group.id !== run.id);
  const shown = $derived(group.rows.slice(0, limit));
  const shownItems = $derived(shown.map(({ item }) => item));
  const maySettle = $derived(!run.missing && canCall("settleItems"));
  const mayRedeliver = $derived(!run.missing && canCall("redrive") && group.isUnfinished);
  const begin = (kind: ItemAction["kind"], items: LedgerItem[]) => onaction({ kind, id: group.id, items });
</script>

<Card title={isChild ? `Open items of ${group.id}` : "Open items"}>
  {#snippet actions()}
    {#if isChild}<a class="button small" href={href(["executions", group.id], { tab: "effects" })}>Open child</a>{/if}
    {#if maySettle && shown.length > 1}
      <button class="button small" onclick={() => begin("settle", shownItems)}>
        Settle all {formatCount(shown.length)}{shown.length < group.rows.length ? " shown" : ""}…
      </button>
    {/if}
  {/snippet}
  <ul>
    {#each shown as { run: ledger, item } (item.id)}
      <li>
        <span class="kind"><Status status={item.kind} /></span>
        <div class="text">
          <p class="sentence"><Message text={item.message} /></p>
          <small class="muted">
            Opened <Time ms={item.since_ms} relative />
            {#if !ledger.isLatest}in run {ledger.run}{/if}
            {#if item.unit}· <a href={runLink(ledger, item.unit)}>{item.unit}</a>{/if}
          </small>
        </div>
        <div class="row">
          {#if mayRedeliver && item.kind === "dropped_signal" && !isAddedStep(item.unit ?? "")}
            <button class="button small" onclick={() => begin("redeliver", [item])}>
              Deliver again…<span class="visually-hidden">({item.id})</span>
            </button>
          {/if}
          {#if maySettle}
            <button class="button small" onclick={() => begin("settle", [item])}>
              Settle…<span class="visually-hidden">({item.id})</span>
            </button>
          {/if}
        </div>
      </li>
    {/each}
  </ul>
  {#if shown.length < group.rows.length}
    <div class="card-footer row spread">
      <small class="muted">{formatCount(shown.length)} of {formatCount(group.rows.length)}</small>
      <button class="button small" onclick={() => (limit += 100)}>Show more</button>
    </div>
  {/if}
</Card>

<style>
  ul {
    padding: 0;
    font-size: 0.8125rem;
  }
  li {
    display: flex;
    flex-wrap: wrap;
    align-items: baseline;
    gap: 6px 12px;
    padding: 10px 16px;
  }
  li + li {
    border-top: 1px solid var(--border);
  }
  .kind {
    min-width: 8.5rem;
  }
  .text {
    flex: 1 1 14rem;
    min-width: 0;
    overflow-wrap: anywhere;
  }
</style>
