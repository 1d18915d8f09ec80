<!-- Adds one of the filters that have no control of their own. -->
<script lang="ts">
  import { clock } from "../../lib/time.svelte";
  import { ANY_ATTRIBUTE, COMPARISONS, FILTER_LABELS, TIME_FILTERS, valueList, type Filter } from "./filter";

  interface Props {
    attributes: string[];
    workflows: string[];
    onadd: (filter: Filter) => void;
  }
  let { attributes, workflows, onadd }: Props = $props();

  const id = $props.id();
  let name = $state("error_code");
  let attribute = $state("");
  let comparison = $state("");
  let value = $state("");
  let chosen = $state<string[]>([]);
  const isList = $derived(name === "attr" && comparison === ".in");
  const isTime = $derived(TIME_FILTERS.includes(name));

  function onsubmit(event: SubmitEvent) {
    event.preventDefault();
    if (name === "attr") onadd({ [`attr.${attribute.trim()}${comparison}`]: isList ? valueList(value) : value });
    else if (name === "workflows") onadd({ workflows: chosen.join(",") });
    else onadd({ [name]: isTime ? String(Date.parse(clock.utc ? `${value}Z` : value)) : value.trim() });
    value = "";
  }
</script>

<form class="row" {onsubmit}>
  <label class="field">
    Filter by
    <select bind:value={name} onchange={() => (value = "")}>
      {#each ["error_code", "step", "version", "parent", "schedule", ...TIME_FILTERS, "workflows", ANY_ATTRIBUTE] as option (option)}
        <option value={option}>{FILTER_LABELS[option]}</option>
      {/each}
      <option value="attr">Attribute</option>
    </select>
  </label>
  {#if name === "attr"}
    <label class="field">Name <input required list={id} bind:value={attribute} /></label>
    <datalist {id}>
      {#each attributes as option (option)}<option value={option}></option>{/each}
    </datalist>
    <label class="field">
      Comparison
      <select bind:value={comparison}>
        <option value="">equals</option>
        {#each COMPARISONS as [operator, label] (operator)}<option value=".{operator}">{label}</option>{/each}
      </select>
    </label>
  {/if}
  {#if isTime}
    <label class="field">
      Time ({clock.utc ? "UTC" : "local"})
      <input required type="datetime-local" min="1970-01-02T00:00" max="9999-01-01T00:00" bind:value />
    </label>
  {:else if name === "workflows"}
    <label class="field">
      Any of (Ctrl or ⌘ adds one)
      <select multiple required size="6" bind:value={chosen}>
        {#each workflows as option (option)}<option>{option}</option>{/each}
      </select>
    </label>
  {:else if isList}
    <label class="field">Values, one per line <textarea required rows="3" bind:value></textarea></label>
  {:else}
    <label class="field">Value <input required bind:value /></label>
  {/if}
  <button class="button">Add filter</button>
</form>

<style>
  form {
    align-items: end;
  }
</style>
