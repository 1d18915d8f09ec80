<!-- @component The overrides in the limit form. A long list is cut short, and gets a filter. -->
<script lang="ts">
  import { tick } from "svelte";
  import Icon from "../../components/Icon.svelte";
  import TextField from "../../components/TextField.svelte";
  import { formatCount } from "../../lib/format";
  import { toOverrideDraft, type OverrideDraft } from "./draft";

  const SAVED_ROWS_SHOWN = 10;

  let { rows = $bindable() }: { rows: OverrideDraft[] } = $props();
  let section: HTMLElement;
  let filter = $state("");
  // Shorter keys come first, so that the filter can reach a key that is part of many others.
  const matches = $derived(
    rows
      .filter(({ savedKey }) => savedKey?.includes(filter))
      .sort(({ savedKey: a = "" }, { savedKey: b = "" }) => (filter && a.length - b.length) || a.localeCompare(b)),
  );
  const shown = $derived([...rows.filter(({ savedKey }) => !savedKey), ...matches.slice(0, SAVED_ROWS_SHOWN)]);

  async function add() {
    rows.unshift(toOverrideDraft());
    await tick();
    section.querySelector<HTMLElement>(".override input")?.focus();
  }

  function remove(row: OverrideDraft) {
    rows.splice(rows.indexOf(row), 1);
    section.querySelector("button")?.focus();
  }
</script>

<section class="stack" bind:this={section}>
  <div class="row spread">
    <h3>Overrides</h3>
    <div class="row">
      {#if filter || rows.length > shown.length}
        <small class="muted">{shown.length} of {formatCount(rows.length)}</small>
        <input
          aria-label="Filter overrides"
          placeholder="Filter overrides"
          bind:value={filter}
          onkeydown={(event) => event.key === "Enter" && event.preventDefault()}
        />
      {/if}
      <button type="button" class="button small" onclick={add}>Add override</button>
    </div>
  </div>
  {#each shown as row, index (row)}
    <div class="override" role="group" aria-label="Override {index + 1}">
      <TextField label="Key" class="mono" required bind:value={row.key} />
      <TextField label="Concurrency" inputmode="numeric" placeholder="As above" bind:value={row.concurrency} />
      <TextField label="Rate" placeholder="As above" bind:value={row.rate} />
      <TextField label="Burst" inputmode="numeric" placeholder="As above" bind:value={row.burst} />
      <button type="button" class="icon-button" aria-label="Remove override" onclick={() => remove(row)}>
        <Icon name="close" />
      </button>
    </div>
  {/each}
</section>

<style>
  section {
    gap: 8px;
  }
  .override {
    display: flex;
    flex-wrap: wrap;
    align-items: end;
    gap: 8px;
  }
  .override > :global(.field) {
    flex: 1 1 5rem;
  }
  .override > :global(.field:first-child) {
    flex-basis: 18rem;
  }
</style>
