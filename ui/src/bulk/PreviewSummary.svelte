<script lang="ts">
  import Banner from "../components/Banner.svelte";
  import Message from "../components/Message.svelte";
  import { download } from "../lib/download";
  import { formatCount } from "../lib/format";
  import { describeFilter } from "../pages/executions/describe";
  import { executionCount } from "./actions";
  import { MAX_IDS, type BulkRequest, type Preview } from "./preview";

  let { preview, target }: { preview: Preview; target: BulkRequest["target"] } = $props();

  const SHOWN = 5;
  const ids = $derived(preview.execution_ids ?? []);
  const scope = $derived.by(() => {
    const parts = Object.entries(target.filter ?? {}).map(([name, value]) => describeFilter(name, value));
    if ("ids" in target) return ["Your selection", ...parts].join(" · ");
    return [...parts, ...(target.task ? [`Task: ${target.task}`] : [])].join(" · ");
  });
</script>

<div class="preview">
  <div class="heading">
    <strong role="status">Dry run: {executionCount(ids.length)}</strong>
    {#if ids.length > SHOWN}
      <button type="button" class="button small" onclick={() => download("execution-ids.txt", [ids.join("\n"), "\n"])}>
        Download ids
      </button>
    {/if}
  </div>
  <div class="muted">{scope}</div>
  {#if ids.length > 0}
    <div class="mono">
      {ids.slice(0, SHOWN).join(", ")}{ids.length > SHOWN ? ` and ${formatCount(ids.length - SHOWN)} more` : ""}
    </div>
    <div class="muted">
      Nothing has changed yet. The action applies only to these ids{Object.keys(target.filter ?? {}).length
        ? ", if they still match"
        : ""}.
    </div>
  {:else if !preview.at_least}
    <div>No execution matches any more, so there is nothing to do.</div>
  {/if}
</div>
{#each preview.warnings ?? [] as text, index (index)}<Banner tone="warning">
    <p class="sentence"><Message {text} /></p>
  </Banner>{/each}
{#if preview.total > ids.length && ids.length === MAX_IDS}
  <Banner tone="warning">
    {executionCount(preview.total, preview.at_least)} match, but one bulk action covers only the first {formatCount(
      MAX_IDS,
    )}. The rest stay as they are. Narrow the filter, or repeat the action once these no longer match.
  </Banner>
{:else if preview.at_least || preview.total > ids.length}
  <Banner tone="warning">
    The search stopped early, so more executions may match. They stay as they are. Narrow the filter to reach them.
  </Banner>
{/if}

<style>
  .preview {
    display: grid;
    gap: 6px;
    padding: 12px 14px;
    border: 1px solid var(--border);
    border-radius: var(--radius);
    background: var(--surface-2);
    overflow-wrap: anywhere;
  }
  .heading {
    display: flex;
    align-items: center;
    justify-content: space-between;
  }
</style>
