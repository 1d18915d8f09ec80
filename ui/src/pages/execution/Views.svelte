<!-- @component The tabs of a run, beside the panel of the selected unit. -->
<script lang="ts">
  import Tabs from "../../components/Tabs.svelte";
  import { route, setQuery } from "../../lib/router.svelte";
  import { canCall } from "../../lib/session.svelte";
  import EffectsTab from "./effects/EffectsTab.svelte";
  import History from "./history/History.svelte";
  import { getRun } from "./run.svelte";
  import { selection } from "./selection.svelte";
  import Payloads from "./tabs/Payloads.svelte";
  import Queries from "./tabs/Queries.svelte";
  import RunGraph from "./tabs/RunGraph.svelte";
  import Runs from "./tabs/Runs.svelte";
  import Timeline from "./timeline/Timeline.svelte";
  import Panel from "./unit/Panel.svelte";

  const run = getRun();
  let wide = $state(false);
  const tabs = $derived([
    { id: "timeline", label: "Timeline" },
    { id: "payloads", label: "Input and output" },
    ...(canCall("getEffects") ? [{ id: "effects", label: "Effects" }] : []),
    { id: "history", label: "History" },
    { id: "queries", label: "Queries" },
    ...(run.explanation.latest_run > 1 ? [{ id: "runs", label: "Runs" }] : []),
  ]);
  const tab = $derived(tabs.find(({ id }) => id === route.query.get("tab")) ?? tabs[0]);
</script>

<Tabs
  label="Views of the execution"
  {tabs}
  selected={tab.id}
  onselect={(id) => setQuery({ tab: id === "timeline" ? undefined : id })}
/>
<div class={["columns", { split: selection.step, wide }]}>
  <div class="stack" role="tabpanel" aria-label={tab.label}>
    {#if tab.id === "timeline"}
      {#key run.identity}<Timeline />{/key}
      <RunGraph />
    {:else if tab.id === "payloads"}
      {#key run.identity}<Payloads />{/key}
    {:else if tab.id === "effects"}
      <EffectsTab />
    {:else if tab.id === "history"}
      {#key run.identity}<History />{/key}
    {:else if tab.id === "queries"}
      <Queries />
    {:else}
      <Runs />
    {/if}
  </div>
  {#if selection.step}<Panel bind:wide />{/if}
</div>

<style>
  .columns {
    display: grid;
    grid-template-columns: minmax(0, 1fr);
    align-items: start;
    gap: 16px;
  }
  @media (min-width: 1200px) {
    .split {
      grid-template-columns: minmax(0, 1fr) clamp(22rem, 35%, 36rem);
    }
    .split.wide {
      grid-template-columns: minmax(0, 1fr) 70%;
    }
  }
</style>
