<script lang="ts">
  import { SvelteMap } from "svelte/reactivity";
  import { ACTIONS, actionsFor, executionCount, type BulkAction } from "../../bulk/actions";
  import BulkDialog from "../../bulk/BulkDialog.svelte";
  import { commonWorkflow, type BulkRequest } from "../../bulk/preview";
  import Banner from "../../components/Banner.svelte";
  import Empty from "../../components/Empty.svelte";
  import Loaded from "../../components/Loaded.svelte";
  import Page from "../../components/Page.svelte";
  import PartialReport from "../../components/PartialReport.svelte";
  import { get } from "../../lib/api";
  import { formatCount } from "../../lib/format";
  import { asLowerBound, unavailableShards } from "../../lib/partial";
  import { resource } from "../../lib/resource.svelte";
  import { href, route } from "../../lib/router.svelte";
  import type { Counted, Summary } from "../../lib/schemas";
  import ExecutionTable from "./ExecutionTable.svelte";
  import { possibleStatuses, readFilter, STATUSES, type Filter } from "./filter";
  import Filters from "./Filters.svelte";
  import { loadPage } from "./load";
  import Pager from "./Pager.svelte";

  // Text compares by value, so a change of page or columns does not count as a new filter.
  const filterText = $derived(JSON.stringify(readFilter(route.query)));
  const filter: Filter = $derived(JSON.parse(filterText));
  const isFiltered = $derived(Object.keys(filter).length > 0);
  const cursor = $derived(route.query.get("cursor") ?? undefined);
  const oldestFirst = $derived(route.query.get("oldest_first") === "true");
  const columns = $derived([...new Set(route.query.get("columns")?.split(",").filter(Boolean))]);

  // Each filter starts with an empty selection.
  const selection = $derived.by(() => {
    void filter;
    return new SvelteMap<string, Summary>();
  });
  let request = $state.raw<BulkRequest>();

  // Rows must not move while the user selects them.
  const page = resource((signal) => loadPage({ ...filter, cursor, oldest_first: String(oldestFirst) }, signal), {
    intervalMs: () => (selection.size > 0 || request ? undefined : 5000),
  });
  const count = resource(
    (signal) => get<Counted>("executions:count", { ...filter, partial: true }, signal).then(asLowerBound),
    { intervalMs: 10_000 },
  );

  const rows = $derived(page.data?.executions ?? []);
  const attributes = $derived(
    [...new Set([...columns, ...rows.flatMap((row) => Object.keys(row.attributes ?? {}))])].sort(),
  );
  const canAct = $derived(actionsFor(STATUSES).length > 0);
  const actions = $derived.by(() => {
    if (selection.size > 0) return actionsFor([...selection.values()].map((row) => row.status));
    return isFiltered && rows.length > 0 ? actionsFor(possibleStatuses(filter)) : [];
  });

  function begin(action: BulkAction) {
    const workflow = commonWorkflow([...selection.values()]);
    request = { action, workflow, target: selection.size > 0 ? { ids: [...selection.keys()], filter } : { filter } };
  }
</script>

<Page title="Executions">
  <Filters {filter} {attributes} {columns} />
  <PartialReport shards={unavailableShards(page.data, count.data)}>
    Executions that are stored there are missing. Afterwards, start again from the first page.
  </PartialReport>
  <div class="card">
    <div class="card-header">
      <div class="row">
        <strong>
          {#if count.loading}Counting…{:else if count.data && !count.error}{executionCount(
              count.data.count,
              count.data.at_least,
            )}{:else}Count unavailable{/if}
        </strong>
        <span class="muted" role="status">
          {#if page.loading}Loading…{:else if selection.size > 0}{formatCount(selection.size)} selected, updates paused{/if}
        </span>
        {#if selection.size > 0}<button class="button small" onclick={() => selection.clear()}>
            Clear selection
          </button>{/if}
      </div>
      {#if actions.length > 0}
        <div class="row" role="group" aria-label="Bulk actions">
          <span class="muted">{selection.size > 0 ? "Selected:" : "All matches:"}</span>
          {#each actions as action (action)}
            <button
              class={["button small", { danger: ACTIONS[action].danger }]}
              title={ACTIONS[action].effect}
              onclick={() => begin(action)}
            >
              {ACTIONS[action].label}…
            </button>
          {/each}
        </div>
      {:else if canAct && !isFiltered && rows.length > 0 && selection.size === 0}
        <span class="muted">Filter or select rows for a bulk action.</span>
      {/if}
    </div>
    {#each page.data?.warnings ?? [] as warning (warning)}<Banner tone="warning">{warning}</Banner>{/each}
    <Loaded resource={page}>
      {#snippet children({ next_cursor, unavailable_shards })}
        {#if rows.length > 0}
          <ExecutionTable {rows} {columns} {oldestFirst} selection={canAct ? selection : undefined} />
        {:else if next_cursor}
          <Empty title="No matches so far">
            Not all executions have been searched. Choose Next to continue, or add a status or a workflow.
          </Empty>
        {:else if unavailable_shards?.length}
          <Empty title="No matches on the available shards" />
        {:else if cursor}
          <Empty title="No more executions">This is the end of the list.</Empty>
        {:else if isFiltered}
          <Empty title="No executions match">
            Remove a filter to see more. Finished executions are deleted after their retention period.
          </Empty>
        {:else}
          <Empty title="No executions yet">
            <p>Choose a <a href={href(["workflows"])}>workflow</a> and start it.</p>
          </Empty>
        {/if}
      {/snippet}
    </Loaded>
    <Pager next={page.data?.next_cursor} loading={page.loading} />
  </div>
</Page>

{#if request}<BulkDialog {request} onclose={() => (request = undefined)} />{/if}

<style>
  .card-header {
    position: sticky;
    top: 0;
    z-index: 1;
    border-radius: var(--radius) var(--radius) 0 0;
    background: var(--surface);
  }
  .card :global(:is(a, input)) {
    scroll-margin-top: 96px;
  }
</style>
