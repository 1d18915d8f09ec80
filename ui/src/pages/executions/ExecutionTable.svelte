<script lang="ts">
  import type { SvelteMap } from "svelte/reactivity";
  import Status from "../../components/Status.svelte";
  import Table from "../../components/Table.svelte";
  import Time from "../../components/Time.svelte";
  import { formatDuration } from "../../lib/format";
  import { formatJson } from "../../lib/json";
  import { setQuery } from "../../lib/router.svelte";
  import type { Summary } from "../../lib/schemas";
  import ExecutionLink from "./ExecutionLink.svelte";

  interface Props {
    rows: Summary[];
    columns?: string[];
    /** Absent if the order is fixed. */
    oldestFirst?: boolean;
    /** The selected executions by id. Absent if the caller has no bulk action. */
    selection?: SvelteMap<string, Summary>;
    isExpectedFailure?: (row: Summary) => boolean;
  }
  let { rows, columns = [], oldestFirst, selection, isExpectedFailure }: Props = $props();

  const selectedHere = $derived(rows.filter((row) => selection?.has(row.execution_id)).length);

  function select(changed: Summary[], selected: boolean) {
    for (const row of changed) {
      if (selected) selection?.set(row.execution_id, row);
      else selection?.delete(row.execution_id);
    }
  }

  function attribute({ attributes = {} }: Summary, name: string): string {
    const value = Object.hasOwn(attributes, name) ? attributes[name] : "–";
    return typeof value === "string" ? value : formatJson(value);
  }
</script>

<Table label="Executions">
  <thead>
    <tr>
      {#if selection}
        <td class="select">
          <input
            type="checkbox"
            aria-label="Select all on this page"
            checked={selectedHere === rows.length}
            indeterminate={selectedHere > 0 && selectedHere < rows.length}
            onchange={(event) => select(rows, event.currentTarget.checked)}
          />
        </td>
      {/if}
      <th>Execution</th><th>Status</th><th>Why</th>
      {#each columns as name (name)}<th>{name}</th>{/each}
      <th class="minor" aria-sort={oldestFirst ? "ascending" : "descending"}>
        {#if oldestFirst === undefined}
          Started
        {:else}
          <button
            title={oldestFirst ? "Show newest first" : "Show oldest first"}
            onclick={() => setQuery({ oldest_first: oldestFirst ? undefined : true, cursor: undefined })}
          >
            Started <span aria-hidden="true">{oldestFirst ? "↑" : "↓"}</span>
          </button>
        {/if}
      </th>
      <th class="number minor">Duration</th>
    </tr>
  </thead>
  <tbody>
    {#each rows as row (row.execution_id)}
      {const id = $derived(row.execution_id)}
      <tr class={{ selected: selection?.has(id) }}>
        {#if selection}
          <td class="select">
            <input
              type="checkbox"
              aria-label="Select {id}"
              checked={selection.has(id)}
              onchange={(event) => select([row], event.currentTarget.checked)}
            />
          </td>
        {/if}
        <td class="id">
          <div><ExecutionLink {id} row /></div>
          <small class="muted">
            {row.workflow}
            {row.version}
            {#if row.parent}· child of {row.parent.execution_id}{/if}
          </small>
        </td>
        <td><Status status={isExpectedFailure?.(row) ? "expected_failure" : row.status} /></td>
        <td class="why">
          {#each row.problems ?? [] as problem (problem.kind)}
            <div class="clamp" title={problem.message}>
              {#if problem.kind !== "failed"}<Status status={problem.kind} />{/if}
              {problem.message}
            </div>
          {:else}
            <div class="clamp muted">{row.error ? `${row.error.code}: ${row.error.message}` : "–"}</div>
          {/each}
        </td>
        {#each columns as name (name)}<td class="attribute" title={attribute(row, name)}>
            {attribute(row, name)}
          </td>{/each}
        <td class="minor"><Time ms={row.created_at_ms} relative /></td>
        <td class="number minor">
          {row.finished_at_ms ? formatDuration(row.finished_at_ms - row.created_at_ms) : "–"}
        </td>
      </tr>
    {/each}
  </tbody>
</Table>

<style>
  td {
    padding-block: 6px;
  }
  .select {
    width: 32px;
    padding-right: 0;
  }
  thead .select {
    border-bottom: 1px solid var(--border);
  }
  .selected {
    background: var(--accent-bg);
  }
  .id {
    min-width: 11rem;
  }
  .why {
    width: 42%;
    min-width: 16rem;
  }
  .attribute {
    max-width: 14rem;
    overflow: hidden;
    text-overflow: ellipsis;
    white-space: nowrap;
  }
  .clamp {
    display: -webkit-box;
    overflow: hidden;
    -webkit-box-orient: vertical;
    -webkit-line-clamp: 2;
    line-clamp: 2;
    overflow-wrap: anywhere;
  }
  button {
    min-height: 24px;
    padding: 0;
    border: 0;
    background: none;
  }
  @media (width < 40rem) {
    .id,
    .why {
      width: auto;
      min-width: 5.5rem;
    }
    .why :global(.status) {
      white-space: normal;
    }
    .select {
      width: 24px;
    }
    .clamp {
      -webkit-line-clamp: 4;
      line-clamp: 4;
    }
  }
</style>
