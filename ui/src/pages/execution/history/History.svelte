<!-- @component The run's events, one page at a time. An event's payloads load when it is opened. -->
<script lang="ts">
  import Icon from "../../../components/Icon.svelte";
  import Loaded from "../../../components/Loaded.svelte";
  import Time from "../../../components/Time.svelte";
  import { formatCount, formatDuration, plural } from "../../../lib/format";
  import { route, setQuery } from "../../../lib/router.svelte";
  import type { HistoryPage } from "../../../lib/schemas";
  import AnnotationText from "../AnnotationText.svelte";
  import ErrorPayload from "../ErrorPayload.svelte";
  import { shortKey, unitOfEvent } from "../keys";
  import Pager from "../Pager.svelte";
  import RemotePayload from "../RemotePayload.svelte";
  import { getRun } from "../run.svelte";
  import UnitLink from "../unit/UnitLink.svelte";
  import CorrectionNote from "./CorrectionNote.svelte";
  import { describeEvent, readEvent } from "./events";
  import { findEvents, MAX_SCANNED, type Matches } from "./filter";

  const PAGE_SIZE = 50;

  const run = getRun();
  const total = $derived(run.explanation.last_seq);
  const from = $derived(Math.max(1, Math.min(total, parseInt(route.query.get("from") ?? "") || 1)));
  const typed = $derived(route.query.get("filter") ?? "");
  const filter = $derived(typed.trim());
  const last = $derived(Math.min(total, from + (filter ? MAX_SCANNED : PAGE_SIZE) - 1));
  const page = run.watch<Matches>(
    (signal) =>
      filter
        ? findEvents(run, { filter, from, limit: PAGE_SIZE }, signal)
        : run.get<HistoryPage>("history", { from, limit: PAGE_SIZE, omit_payloads: true }, signal),
    () => last,
  );
  const events = $derived(page.data?.events ?? []);
  const to = $derived(events.at(0)?.seq === from ? Math.min(last, from + events.length - 1) : last);
  let opened = $state(0);
</script>

{#snippet annotationsAfter(seq: number)}
  {#each run.annotations.filter((annotation) => !filter && annotation.seq === seq) as annotation, index (index)}
    <tr class="annotation">
      <td></td>
      <td colspan="3"><p><AnnotationText {annotation} /></p></td>
      <td class="muted minor"><Time ms={annotation.timestamp_ms} /></td>
      <td class="number muted minor">{formatDuration(annotation.timestamp_ms - run.summary.created_at_ms)}</td>
    </tr>
  {/each}
{/snippet}

<div class="card">
  <div class="card-header">
    <input
      type="search"
      aria-label="Filter events"
      placeholder="Filter by event, unit or details"
      spellcheck="false"
      value={typed}
      oninput={(event) =>
        setQuery({ filter: event.currentTarget.value || undefined, from: undefined }, { replace: true })}
    />
    <label class="row muted">
      Go to event <input
        type="number"
        min="1"
        max={total}
        value={from}
        onchange={(event) => setQuery({ from: event.currentTarget.value })}
      />
    </label>
    {#if filter}
      {const next = $derived(page.data?.next)}
      <div class="row">
        <span class="muted" role="status">
          {#if page.loading}Searching…{:else if page.data}
            Found {plural(events.length, "event")} in {formatCount(from)}–{formatCount(next ? next - 1 : total)}
          {/if}
        </span>
        {#if from > 1}<button class="button small" onclick={() => setQuery({ from: undefined })}>First</button>{/if}
        {#if next}<button class="button small" onclick={() => setQuery({ from: next })}>Next</button>{/if}
      </div>
    {:else}
      <Pager {from} {to} {total} size={PAGE_SIZE} onchange={(from) => setQuery({ from })} />
    {/if}
  </div>
  <Loaded resource={page}>
    <table class="table" aria-label="Events">
      <thead>
        <tr>
          <th class="number">Seq</th><th>Event</th><th>Unit</th><th class="minor">Details</th><th class="minor">
            Time
          </th><th class="number minor"> Elapsed </th>
        </tr>
      </thead>
      <tbody>
        {#if from === 1}{@render annotationsAfter(0)}{/if}
        {#each events as event (event.seq)}
          {const key = $derived(unitOfEvent(event.step))}
          {const open = $derived(opened === event.seq)}
          <tr>
            <td class="number muted">{event.seq}</td>
            <td>
              <button
                data-row
                class={{ failure: event.error }}
                aria-expanded={open}
                onclick={() => (opened = open ? 0 : event.seq)}
              >
                <Icon name={open ? "chevron-down" : "chevron-right"} size={12} />{event.type}
              </button>
            </td>
            <td>
              {#if key}<UnitLink {key} text={shortKey(event.step ?? "")} />{/if}
            </td>
            <td class="details muted minor">
              {describeEvent(event)}
              {#if event.type === "WorkflowRedriven"}<CorrectionNote seq={event.seq} />{/if}
            </td>
            <td class="muted minor"><Time ms={event.timestamp_ms} /></td>
            <td class="number muted minor">{formatDuration(event.timestamp_ms - run.summary.created_at_ms)}</td>
          </tr>
          {#if open}
            <tr>
              <td class="payload" colspan="6">
                <RemotePayload
                  name="event-{event.seq}"
                  View={ErrorPayload}
                  load={(signal) => readEvent(run, opened, signal)}
                />
              </td>
            </tr>
          {/if}
          {@render annotationsAfter(event.seq)}
        {/each}
      </tbody>
    </table>
  </Loaded>
</div>

<style>
  [type="search"] {
    width: 16rem;
  }
  label {
    margin-right: auto;
  }
  [type="number"] {
    width: 7rem;
  }
  td {
    padding-block: 5px;
  }
  button {
    display: flex;
    align-items: center;
    gap: 6px;
    min-height: 24px;
    padding: 0;
    border: 0;
    background: none;
    font-weight: 550;
  }
  .annotation {
    background: var(--accent-bg);
    line-height: 24px;
  }
  .failure {
    color: var(--danger);
  }
  .details {
    width: 40%;
    min-width: 10rem;
    overflow-wrap: anywhere;
  }
  .payload {
    max-width: 0;
  }
</style>
