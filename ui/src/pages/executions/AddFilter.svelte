<!-- Adds one of the filters that have no control of their own. -->
<script lang="ts">
  import { clock } from "../../lib/time.svelte";
  import { COMPARISONS, FILTER_LABELS, TIME_FILTERS, type Filter } from "./filter";

  let { attributes, onadd }: { attributes: string[]; onadd: (filter: Filter) => void } = $props();

  const id = $props.id();
  let name = $state("error_code");
  let attribute = $state("");
  let comparison = $state("");
  let value = $state("");
  const isTime = $derived(TIME_FILTERS.includes(name));

  function onsubmit(event: SubmitEvent) {
    event.preventDefault();
    if (name === "attr") onadd({ [`attr.${attribute.trim()}${comparison}`]: value });
    else onadd({ [name]: isTime ? String(Date.parse(clock.utc ? `${value}Z` : value)) : value.trim() });
    value = "";
  }
</script>

<form class="row" {onsubmit}>
  <label class="field">
    Filter by
    <select bind:value={name} onchange={() => (value = "")}>
      {#each ["error_code", "step", "version", "parent", "schedule", ...TIME_FILTERS] as option (option)}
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
