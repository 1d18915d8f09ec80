<!-- The graph of a workflow document. It is one tab stop, and the arrow keys move through the steps. -->
<script lang="ts">
  import { tick, untrack } from "svelte";
  import Banner from "../components/Banner.svelte";
  import { formatCount } from "../lib/format";
  import type { WorkflowDocument } from "./document";
  import { arrowPath, intersects, type Box } from "./geometry";
  import GraphNode, { type StepMark } from "./GraphNode.svelte";
  import type { Layout, LayoutEdge } from "./layout";
  import Viewport from "./Viewport.svelte";

  interface Props {
    document: WorkflowDocument;
    marks?: Record<string, StepMark>;
    selected?: string;
    onselect: (step: string) => void;
  }
  let { document, marks = {}, selected, onselect }: Props = $props();

  // More edges than this cannot be told apart. Those of the selected step are always drawn.
  const MAX_EDGES = 2000;

  let layOut = $state<(document: WorkflowDocument) => Layout>();
  let failed = $state(false);
  let viewport = $state<Viewport>();
  let group = $state<SVGGElement>();
  import("./layout").then(
    (module) => (layOut = module.layOut),
    () => (failed = true),
  );

  // A derived value notifies only when it changes, so a parent that polls causes no new layout.
  const current = $derived(document);
  const layout = $derived(layOut?.(current));
  const steps = $derived(layout?.nodes.filter((node) => node.step) ?? []);
  const markOf = $derived(new Map(Object.entries(marks)));
  const selectedKey = $derived(selected?.replace(/^compensate:/, ""));
  const selectedEdges = $derived(
    layout?.edges.filter(({ from, to }) => from === selectedKey || to === selectedKey) ?? [],
  );
  const hint = $derived(
    steps.length === 1 ? "1 step" : `${formatCount(steps.length)} steps · arrow keys move, Enter selects`,
  );
  let tabStop = $derived(steps.find((node) => node.key === selectedKey) ?? steps.at(0));

  $effect(() => {
    const [node, target] = [tabStop, viewport];
    if (node) untrack(() => target?.reveal(node));
  });

  function path(edges: LayoutEdge[], view: Box): string {
    const visible = edges.filter((edge) => intersects(edge, view)).slice(0, MAX_EDGES);
    return visible.map((edge) => arrowPath(edge.points)).join("");
  }

  async function onkeydown(event: KeyboardEvent) {
    if (!tabStop || event.altKey || event.ctrlKey || event.metaKey) return;
    if (event.key === "Enter" || event.key === " ") {
      event.preventDefault();
      return onselect(tabStop.key);
    }
    const moves: Record<string, number> = {
      ArrowDown: 1,
      ArrowRight: 1,
      ArrowUp: -1,
      ArrowLeft: -1,
      PageDown: 10,
      PageUp: -10,
      End: Infinity,
      Home: -Infinity,
    };
    if (!moves[event.key]) return;
    event.preventDefault();
    tabStop = steps[Math.max(0, Math.min(steps.length - 1, steps.indexOf(tabStop) + moves[event.key]))];
    await tick();
    group?.querySelector<SVGElement>('[tabindex="0"]')?.focus();
  }
</script>

{#if layout}
  <Viewport size={layout} {hint} bind:this={viewport}>
    {#snippet children(view)}
      <g bind:this={group}>
        {#each layout.nodes.filter((node) => node === tabStop || intersects(node, view)) as node (node.key)}
          <GraphNode
            {node}
            mark={markOf.get(node.key)}
            compensation={markOf.get(`compensate:${node.key}`)}
            selected={node.key === selectedKey}
            tabStop={node === tabStop}
            onclick={() => {
              tabStop = node;
              onselect(node.key);
            }}
            {onkeydown}
          />
        {/each}
      </g>
      <path d={path(layout.edges, view)} />
      <path class="selected" d={path(selectedEdges, view)} />
    {/snippet}
  </Viewport>
{:else if failed}
  <Banner tone="danger">The graph could not be loaded. Check the connection to the node, then reload the page.</Banner>
{:else}
  <p class="muted card-body" role="status">Drawing the graph…</p>
{/if}

<style>
  path {
    fill: none;
    stroke: var(--muted);
    stroke-width: 1.25;
    stroke-linejoin: round;
    pointer-events: none;
  }
  .selected {
    stroke: var(--accent);
    stroke-width: 2;
  }
</style>
