<!-- @component The timeline's scrolling rows. Only those in view exist, and only their units are loaded. -->
<script lang="ts">
  import { untrack } from "svelte";
  import ErrorBanner from "../../../components/ErrorBanner.svelte";
  import Icon from "../../../components/Icon.svelte";
  import { COMPENSATE, isAddedStep, shortKey } from "../keys";
  import { getRun } from "../run.svelte";
  import { selection } from "../selection.svelte";
  import Axis from "./Axis.svelte";
  import { loadPages, neededPages, unitAt } from "./pages";
  import { rowCount, sliceRows, type Entry } from "./rows";
  import type { Scale } from "./scale";
  import TimelineRow from "./TimelineRow.svelte";

  const LINE_PX = 32;
  /** The height of a row with a spec below its name. */
  const TWO_LINES_PX = 48;
  const VISIBLE_ROWS = 14;
  /** Rows beyond each edge, which the keyboard can move to. */
  const OVERSCAN = 4;

  let { entries, scale, opened }: { entries: Entry[]; scale: Scale; opened?: Set<string> } = $props();
  const run = getRun();
  let scroller: HTMLElement;
  let scrollTop = $state(0);
  const hasSpecs = $derived(entries.some(({ id }) => isAddedStep(id)));
  const rowHeight = $derived(hasSpecs ? TWO_LINES_PX : LINE_PX);
  const nameLength = $derived(entries.reduce((length, entry) => Math.max(length, lengthOf(entry)), 0));
  const total = $derived(rowCount(entries));
  const first = $derived(Math.max(0, Math.min(Math.floor(scrollTop / rowHeight), total - VISIBLE_ROWS)));
  const rows = $derived(sliceRows(entries, first - OVERSCAN, first + VISIBLE_ROWS + OVERSCAN));
  const needed = $derived(neededPages(rows));
  const pages = run.watch((signal) => loadPages(run, needed, signal));

  // A long timeline starts at the step that the headline is about.
  $effect(() => untrack(() => reveal(run.explanation.units?.at(0)?.step, run.explanation.units?.at(0)?.key)));
  $effect(() => {
    const { step, unit } = selection;
    untrack(() => reveal(step, unit));
  });

  function lengthOf(entry: Entry): number {
    if (entry.kind !== "unit" || !entry.title) return entry.kind === "units" ? 0 : shortKey(entry.id).length;
    return 2 * entry.depth + `${entry.title.name} ${entry.title.detail ?? ""}`.length;
  }

  function reveal(step?: string, key?: string) {
    if (key && rows.some((row) => row.entry.kind === "units" && unitAt(pages.data, row)?.key === key)) return;
    const group = step?.startsWith(COMPENSATE) ? COMPENSATE : step;
    const entry = entries.findIndex(({ kind, id }) => id === (kind === "unit" ? (key ?? step) : group));
    if (entry < 0) return;
    const index = rowCount(entries.slice(0, entry));
    if (index >= first && index < first + VISIBLE_ROWS) return;
    scroller.scrollTop = scrollTop = Math.max(0, index - 2) * rowHeight;
  }
</script>

{#if pages.error}<ErrorBanner error={pages.error} onretry={pages.refresh} />{/if}
<div
  class="scroller"
  style:--row-height="{rowHeight}px"
  style:--name-length={nameLength}
  style:max-height="{(VISIBLE_ROWS + 1.5) * rowHeight}px"
  bind:this={scroller}
  onscroll={() => (scrollTop = scroller.scrollTop)}
>
  <div class="content">
    <Axis {scale} height={(Math.min(total, VISIBLE_ROWS) + 1) * rowHeight} />
    <ol aria-label="Steps and units" style:height="{total * rowHeight}px">
      {#each rows as row (`${row.entry.id} ${row.offset}`)}
        {const { entry, index } = $derived(row)}
        <li style:top="{index * rowHeight}px" aria-posinset={index + 1} aria-setsize={total}>
          {#if entry.kind === "heading"}
            <h3 class="row">
              <Icon name="undo" size={14} />Compensation<small class="muted">in the order it ran</small>
            </h3>
          {:else if entry.kind === "step"}
            <TimelineRow
              step={entry.step}
              unit={entry.step.unit}
              depth={entry.depth}
              {scale}
              open={opened?.has(entry.id)}
              ontoggle={() => opened?.delete(entry.id) || opened?.add(entry.id)}
            />
          {:else if entry.kind === "unit"}
            <TimelineRow unit={entry.unit} title={entry.title} depth={entry.depth} {scale} ordered />
          {:else}
            {const unit = $derived(unitAt(pages.data, row))}
            {#if unit}<TimelineRow {unit} depth={entry.depth} {scale} />{:else}<div class="placeholder"></div>{/if}
          {/if}
        </li>
      {/each}
    </ol>
  </div>
</div>

<style>
  .scroller {
    container-type: inline-size;
    overflow: auto;
    overflow-anchor: none;
    isolation: isolate;
    font-size: 0.8125rem;
  }
  .content {
    --name-width: clamp(23%, var(--name-length) * 0.5rem + 3rem, min(50%, 100% - 27rem));
    --columns: var(--name-width) 17.5rem minmax(0, 1fr) 4.75rem;
  }
  @container (width < 35rem) {
    .content {
      --columns: minmax(0, 1fr) auto;
    }
  }
  ol {
    position: relative;
    padding: 0;
    list-style: none;
  }
  li {
    position: absolute;
    inset-inline: 0;
    height: var(--row-height);
  }
  h3 {
    height: 100%;
    padding-left: 10px;
    border-block: 1px solid var(--border);
    background: var(--surface-2);
    font-size: inherit;
  }
  small {
    font-weight: 400;
  }
  .placeholder {
    width: 8rem;
    height: 10px;
    margin: 11px 46px;
    border-radius: 5px;
    background: var(--neutral-bg);
  }
</style>
