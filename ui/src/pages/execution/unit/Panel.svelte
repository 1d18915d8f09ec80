<!-- @component The details of the selected unit or step. -->
<script lang="ts">
  import Icon from "../../../components/Icon.svelte";
  import Payload from "../../../components/Payload.svelte";
  import Status from "../../../components/Status.svelte";
  import { formatCount } from "../../../lib/format";
  import { statusStyle } from "../../../lib/status";
  import Disclosure from "../Disclosure.svelte";
  import { compensatedKey } from "../keys";
  import { getRun } from "../run.svelte";
  import { selection, selectUnit } from "../selection.svelte";
  import { statusCounts } from "../steps";
  import InnerUnits from "./InnerUnits.svelte";
  import UnitDetails from "./UnitDetails.svelte";

  let { wide = $bindable() }: { wide: boolean } = $props();
  const run = getRun();
  const name = $derived(selection.step ?? "");
  const step = $derived(run.steps.find(({ step }) => step === name));
  const key = $derived(selection.unit ?? step?.unit?.key);
  const title = $derived(key ?? name);
  const definition = $derived(run.definitions.get(compensatedKey(name) ?? name));
  let panel: HTMLElement;
  let heading: HTMLElement;
  let opener: HTMLElement | null = null;

  $effect(() => {
    if (!title) return;
    const focused = document.activeElement as HTMLElement | null;
    if (focused !== document.body && !panel.contains(focused)) opener = focused;
    // The graph keeps the focus, because its arrow keys would stop working.
    if (!focused?.closest("svg")) heading.focus({ preventScroll: true });
    panel.scrollTop = 0;
    heading.scrollIntoView({ block: "nearest" });
  });

  function close() {
    if (panel.contains(document.activeElement)) opener?.focus();
    selectUnit();
  }

  function onkeydown(event: KeyboardEvent) {
    if (
      event.key === "Escape" &&
      !(event.target instanceof HTMLInputElement) &&
      !document.querySelector("dialog[open]")
    )
      close();
  }
</script>

<svelte:window {onkeydown} />

{#snippet units()}
  {#if step?.repeated && key === step.unit?.key}
    <div class="row">
      {#each statusCounts(step) as { status, count } (status)}
        <Status {status} label="{formatCount(count)} {statusStyle(status).label.toLowerCase()}" />
      {/each}
    </div>
    <InnerUnits step={name} />
  {:else if key && definition?.steps}
    <InnerUnits prefix="{key}." />
  {/if}
{/snippet}

<section class="card" aria-label="Unit details" bind:this={panel}>
  <div class="card-header">
    <h2 class="mono" tabindex="-1" bind:this={heading}>{title}</h2>
    <button class="button small resize" onclick={() => (wide = !wide)}>{wide ? "Narrow" : "Widen"}</button>
    <button class="icon-button" aria-label="Close details" onclick={close}><Icon name="close" /></button>
  </div>
  <div class="card-body stack">
    {#key `${run.identity} ${title}`}
      {#if definition?.description}<p class="muted">{definition.description}</p>{/if}
      {#if key}
        <UnitDetails {key}>{@render units()}</UnitDetails>
      {:else if step}
        <InnerUnits step={name} />
      {:else}
        <p class="muted">{run.summary.finished_at_ms ? "This step did not run." : "This step has not started."}</p>
        {#if definition?.depends_on?.length}<p>It depends on <code>{definition.depends_on.join(", ")}</code>.</p>{/if}
      {/if}
      {#if definition}<Disclosure label="Step definition">
          <Payload value={definition} name="definition" />
        </Disclosure>{/if}
    {/key}
  </div>
</section>

<style>
  .card {
    position: sticky;
    top: 16px;
    max-height: calc(100vh - 32px);
    overflow-y: auto;
    font-size: 0.8125rem;
  }
  .card-header {
    flex-wrap: nowrap;
  }
  @media (width < 1200px) {
    .resize {
      display: none;
    }
  }
  h2 {
    flex: 1;
    outline: none;
    font-size: 0.875rem;
    overflow-wrap: anywhere;
    scroll-margin-block: 16px 30vh;
  }
  .card :global(h3) {
    margin-bottom: 6px;
    font-size: 0.8125rem;
  }
</style>
