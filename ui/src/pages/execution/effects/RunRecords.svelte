<!-- @component The effects, signals and closed items of one run. -->
<script lang="ts">
  import LongTable from "../../../components/LongTable.svelte";
  import Message from "../../../components/Message.svelte";
  import Status from "../../../components/Status.svelte";
  import Time from "../../../components/Time.svelte";
  import { plural } from "../../../lib/format";
  import ExecutionLink from "../../executions/ExecutionLink.svelte";
  import { getRun } from "../run.svelte";
  import ExecutionLinks from "./ExecutionLinks.svelte";
  import { receiverIds, runLink, type ShownRun } from "./ledger";

  const FIRST_ROWS = 15;

  let { ledger }: { ledger: ShownRun } = $props();
  const run = getRun();
  const name = $derived(`${ledger.execution_id}, run ${ledger.run}`);
  const isChild = $derived(ledger.execution_id !== run.id);
</script>

{#snippet unitLink(unit?: string)}
  {#if unit}<a class="mono" href={runLink(ledger, unit)}>{unit}</a>{:else}<span class="muted">–</span>{/if}
{/snippet}

{#snippet stateOf({ state, owner_execution_id }: { state: string; owner_execution_id?: string })}
  <Status status={state} />
  {#if owner_execution_id}to <ExecutionLink id={owner_execution_id} tab="effects" />{/if}
{/snippet}

{#snippet omitted(count: number, noun: string, remark = "")}
  {#if count > 0}<p class="card-footer muted">Not shown: {plural(count, `more ${noun}`)}.{remark}</p>{/if}
{/snippet}

<section class="card" aria-label={name}>
  <div class="card-header">
    <div class="row">
      <h2>
        {#if isChild}<a href={runLink(ledger)}>{name}</a>{:else}Run {ledger.run}{/if}
      </h2>
      <Status status={ledger.status} />
    </div>
    <small class="muted">{ledger.workflow}{isChild ? ` · child of ${ledger.parent_execution_id}` : ""}</small>
  </div>
  {#if ledger.effects.length > 0}
    <div class="part">
      <LongTable
        label="Effects of {name}"
        items={ledger.effects}
        key={(row) => `${row.unit} ${row.idempotency_key}`}
        first={FIRST_ROWS}
      >
        {#snippet head()}<th>Unit</th><th>Sent to</th><th>State</th><th class="minor">Idempotency key</th>{/snippet}
        {#snippet cells(effect)}
          <td class="name">{@render unitLink(effect.unit)}</td>
          <td class="name">
            {#if effect.task_name}
              <span class="mono">{effect.task_name}</span>
            {:else if effect.kind === "kept"}
              <span class="muted">Result kept by a rerun</span>
            {:else}
              {const ids = $derived(receiverIds(effect))}
              <span class="muted">{effect.kind}{ids.length < effect.execution_ids.length ? " (hidden)" : ""}</span>
              <ExecutionLinks {ids} />
            {/if}
          </td>
          <td class="name">{@render stateOf(effect)}</td>
          <td class="mono muted minor">{effect.idempotency_key}</td>
        {/snippet}
      </LongTable>
    </div>
  {/if}
  {@render omitted(ledger.effects_omitted, "effect")}
  {#if ledger.signals.length > 0}
    <div class="part">
      <LongTable label="Signals of {name}" items={ledger.signals} key={(row) => row.seq} first={FIRST_ROWS}>
        {#snippet head()}<th>Signal</th><th>Taken by</th><th>State</th><th class="minor">Received</th>{/snippet}
        {#snippet cells(signal)}
          <td class="name"><span class="mono">{signal.name}</span> <span class="muted">event {signal.seq}</span></td>
          <td class="name">{@render unitLink(signal.unit)}</td>
          <td class="name"><Status status={signal.state} /></td>
          <td class="muted minor"><Time ms={signal.received_at_ms} /></td>
        {/snippet}
      </LongTable>
    </div>
  {/if}
  {@render omitted(ledger.signals_omitted, "signal")}
  {#if ledger.closed_items.length > 0}
    <div class="part">
      <LongTable label="Closed items of {name}" items={ledger.closed_items} key={(row) => row.id} first={FIRST_ROWS}>
        {#snippet head()}<th>Closed item</th><th>State</th><th>Reason</th>{/snippet}
        {#snippet cells(item)}
          <td class="text message sentence"><Message text={item.message} /></td>
          <td class="name">{@render stateOf(item)}</td>
          <td class="text">
            {item.reason ?? "–"}
            {#if item.settled_at_ms}
              <div class="muted">
                {item.settled_by ? `${item.settled_by}, ` : ""}<Time ms={item.settled_at_ms} />
              </div>
            {/if}
          </td>
        {/snippet}
      </LongTable>
    </div>
  {/if}
  {@render omitted(ledger.items_omitted, "item", " Some may be open.")}
</section>

<style>
  h2 {
    overflow-wrap: anywhere;
  }
  .part ~ .part {
    border-top: 1px solid var(--border);
  }
  th {
    background: var(--surface-2);
  }
  .text {
    overflow-wrap: anywhere;
  }
  /* The columns of the three tables line up. */
  @media (width >= 40rem) {
    .name {
      width: 22%;
    }
    .message {
      width: 44%;
    }
  }
</style>
