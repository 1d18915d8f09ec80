<script lang="ts">
  import Icon from "../../components/Icon.svelte";
  import { get } from "../../lib/api";
  import { resource } from "../../lib/resource.svelte";
  import { href, navigate, setQuery } from "../../lib/router.svelte";
  import { can } from "../../lib/session.svelte";
  import { statusStyle } from "../../lib/status";
  import { loadWorkflows } from "../workflows/load";
  import AddFilter from "./AddFilter.svelte";
  import { describeFilter } from "./describe";
  import { ANY_ATTRIBUTE, FAILURE_KINDS, FILTER_LABELS, STATUSES, STUCK_KINDS, type Filter } from "./filter";
  import { hasMatch } from "./load";

  let { filter, attributes, columns }: { filter: Filter; attributes: string[]; columns: string[] } = $props();

  const workflows = resource(loadWorkflows);
  const names = $derived([...(workflows.data?.keys() ?? [])]);
  // The search box prefers ids, so this list must lead to the other matches of its text.
  const searched = $derived(Object.keys(filter).length === 1 ? filter.id_prefix : undefined);
  const isAttributeValue = resource(async (signal) => searched && hasMatch({ [ANY_ATTRIBUTE]: searched }, signal));
  let panel = $state<"filters" | "columns">();

  function change(changes: Partial<Filter>) {
    const replaced = changes.workflow || changes.workflows ? { workflow: undefined, workflows: undefined } : {};
    setQuery({ ...replaced, ...changes, cursor: undefined });
  }

  /** Opens the execution if the text is a whole id, and otherwise filters by it. */
  async function onpaste(event: ClipboardEvent & { currentTarget: HTMLInputElement }) {
    const input = event.currentTarget;
    const id = event.clipboardData?.getData("text").trim();
    if (!id || !can("read")) return;
    const runs = await get(`executions/${encodeURIComponent(id)}/runs`, { limit: 1 }).catch(() => undefined);
    if (!input.isConnected || input.value.trim() !== id) return;
    if (runs) navigate(href(["executions", id]));
    else change({ id_prefix: id });
  }

  function toggleColumn(name: string) {
    const next = columns.includes(name) ? columns.filter((column) => column !== name) : [...columns, name];
    setQuery({ columns: next.join(",") || undefined }, { replace: true });
  }
</script>

{#snippet choice(name: string, options: string[], empty: string)}
  <div class="field">
    <label for="filter-{name}">{FILTER_LABELS[name]}</label>
    <select
      id="filter-{name}"
      value={filter[name] ?? ""}
      onchange={(event) => change({ [name]: event.currentTarget.value || undefined })}
    >
      <option value="">{empty}</option>
      {#each new Set([...options, filter[name]].filter(Boolean)) as option (option)}
        <option value={option}>{name === "workflow" ? option : statusStyle(option).label}</option>
      {/each}
    </select>
  </div>
{/snippet}

{#snippet disclosure(name: typeof panel, label: string)}
  <button class="button" aria-expanded={panel === name} onclick={() => (panel = panel === name ? undefined : name)}>
    {label}<Icon name={panel === name ? "chevron-down" : "chevron-right"} size={12} />
  </button>
{/snippet}

<section class="stack" aria-label="Filters">
  <div class="row controls">
    {@render choice("problem", ["stuck", ...STUCK_KINDS, "long_attempt", ...FAILURE_KINDS], "With or without")}
    {@render choice("status", STATUSES, "All statuses")}
    {@render choice("workflow", names, filter.workflows ? "Several workflows" : "All workflows")}
    <label class="field">
      Id prefix
      <input
        placeholder="Or paste an id to open it"
        spellcheck="false"
        value={filter.id_prefix ?? ""}
        {onpaste}
        onchange={(event) => change({ id_prefix: event.currentTarget.value.trim() || undefined })}
      />
    </label>
    {@render disclosure("filters", "More filters")}
    {@render disclosure("columns", "Columns")}
  </div>
  {#if panel === "filters"}
    <div class="card card-body"><AddFilter {attributes} workflows={names} onadd={change} /></div>
  {:else if panel === "columns"}
    <div class="card card-body row columns" role="group" aria-label="Attribute columns">
      <strong>Attribute columns</strong>
      {#each attributes as name (name)}
        <label class="row">
          <input type="checkbox" checked={columns.includes(name)} onchange={() => toggleColumn(name)} />{name}
        </label>
      {:else}
        <span class="muted">
          The executions on this page have none. Choose a workflow that declares <code>attributes</code>.
        </span>
      {/each}
    </div>
  {/if}
  {#if Object.keys(filter).length > 0}
    <div class="row">
      {#each Object.entries(filter) as [name, value] (name)}
        <button class="button small chip" onclick={() => change({ [name]: undefined })}>
          <span class="visually-hidden">Remove filter</span>{describeFilter(name, value)}<Icon name="close" size={12} />
        </button>
      {/each}
      <a href={href(["executions"], { columns: columns.join(",") || undefined })}>Clear filters</a>
      {#if isAttributeValue.data && !isAttributeValue.loading}
        <button class="button small" onclick={() => change({ [ANY_ATTRIBUTE]: searched, id_prefix: undefined })}>
          Show executions with this attribute value
        </button>
      {/if}
    </div>
  {/if}
</section>

<style>
  section {
    gap: 12px;
  }
  .controls {
    align-items: end;
  }
  .field {
    flex: 1 1 9rem;
  }
  .columns {
    column-gap: 20px;
  }
  .chip {
    border-color: transparent;
    border-radius: 13px;
    background: var(--accent-bg);
    color: var(--accent);
    white-space: normal;
    overflow-wrap: anywhere;
  }
</style>
