<!-- The graph of a workflow version, with the number of executions at each step. -->
<script lang="ts">
  import { executionCount } from "../../bulk/actions";
  import Loaded from "../../components/Loaded.svelte";
  import PartialReport from "../../components/PartialReport.svelte";
  import Payload from "../../components/Payload.svelte";
  import Status from "../../components/Status.svelte";
  import type { WorkflowDocument } from "../../graph/document";
  import Graph from "../../graph/Graph.svelte";
  import { flatten, outline } from "../../graph/outline";
  import { get } from "../../lib/api";
  import { formatCount } from "../../lib/format";
  import { asLowerBound } from "../../lib/partial";
  import { resource } from "../../lib/resource.svelte";
  import { href, route, setQuery } from "../../lib/router.svelte";
  import type { CountStepsResponse, StepCount } from "../../lib/schemas";
  import { canCall } from "../../lib/session.svelte";
  import Declarations from "./Declarations.svelte";
  import FunctionFacts from "./FunctionFacts.svelte";
  import { workflowPath } from "./load";

  let { document }: { document: WorkflowDocument } = $props();

  const LISTED_STEPS = 8;
  const { name, version } = $derived(document);
  const counts = resource(
    async (signal) =>
      canCall("countSteps")
        ? get<CountStepsResponse>(`${workflowPath(name, version)}/steps`, { partial: true }, signal).then(asLowerBound)
        : undefined,
    { intervalMs: 5000 },
  );
  const steps = $derived(
    (counts.data?.steps ?? []).toSorted((a, b) => b.stuck - a.stuck || b.executions - a.executions),
  );
  const nodes = $derived(flatten(outline(document)));
  const functions = $derived(nodes.filter((node) => node.step?.function).map((node) => node.key));
  const marks = $derived(
    Object.fromEntries([
      ...steps.map((count) => [count.step, markOf(count)]),
      ...functions.map((key) => [key, functionMark(key)]),
    ]),
  );
  const chosen = $derived(route.query.get("step") ?? (nodes.length === 1 ? functions.at(0) : undefined));
  const selectedKey = $derived(functions.find((key) => chosen?.startsWith(`${key}.`)) ?? chosen);
  const selected = $derived(nodes.find((node) => node.key === selectedKey));
  const selectedCount = $derived(steps.find(({ step }) => step === selectedKey)?.executions);
  const child = $derived(
    Object.entries(document.workflows ?? {}).find(([key]) => key === selected?.step?.workflow?.name),
  );

  function markOf({ executions, stuck }: StepCount, mayHaveMoreStuck = false) {
    const format = (count: number, atLeast = false) => formatCount(count, atLeast || counts.data?.at_least);
    if (stuck > 0)
      return { status: "stuck", label: `${format(stuck, mayHaveMoreStuck)} of ${format(executions)} stuck` };
    return { status: "running", label: `${format(executions)} running` };
  }

  /** An execution can be stuck at several steps of a function, so their counts do not add up. */
  function functionMark(key: string) {
    const inner = steps.filter(({ step }) => `${step}.`.startsWith(`${key}.`));
    const whole = inner.find(({ step }) => step === key);
    return whole && markOf({ ...whole, stuck: inner[0].stuck }, Boolean(inner.at(1)?.stuck));
  }

  const listAt = (step: string) => href(["executions"], { workflow: name, version, step });

  function onselect(step: string) {
    setQuery({ step: step.replace(/^compensate:/, "") }, { replace: true });
  }
</script>

<div class="split">
  <div class="card graph"><Graph {document} {marks} selected={selected?.key} {onselect} /></div>
  <div class="stack side">
    {#if canCall("countSteps")}
      <section class="card">
        <div class="card-header"><h2>Executions by step</h2></div>
        <Loaded resource={counts}>
          {#snippet children(data)}
            <div class="card-body stack">
              <PartialReport shards={data?.unavailable_shards}>Other steps may have executions too.</PartialReport>
              <p class="muted">
                Unfinished in this version: {executionCount(data?.executions ?? 0, data?.at_least)}.
                {#if data?.at_least && !data.unavailable_shards?.length}
                  Counting stopped early, so other steps may have some too.
                {/if}
              </p>
              {#each steps.slice(0, LISTED_STEPS) as count (count.step)}
                <div class="row spread">
                  <button class="mono" data-row onclick={() => onselect(count.step)}>
                    {count.step.replace(/\.@$/, " (code)")}
                  </button><a class="count" href={listAt(count.step)} title="Show the executions at {count.step}">
                    <Status {...markOf(count)} />
                  </a>
                </div>
              {/each}
              {#if steps.length > LISTED_STEPS}<p class="muted">
                  The graph shows {formatCount(steps.length - LISTED_STEPS)} more.
                </p>{/if}
              {#if steps[0]?.stuck}<a
                  class="button"
                  href={href(["executions"], { workflow: name, version, problem: "stuck" })}
                >
                  Show stuck executions
                </a>{/if}
            </div>
          {/snippet}
        </Loaded>
      </section>
    {/if}
    <section class="card">
      <div class="card-header"><h2>Step {selected?.key ?? "definition"}</h2></div>
      <div class="card-body stack">
        {#if selected?.step}
          {#if selectedCount}<a class="button" href={listAt(selected.key)}>
              Show {executionCount(selectedCount, counts.data?.at_least)} at this step
            </a>{/if}
          {#if child}<p>
              Runs <a href={href(["workflows", child[0]], { version: child[1].version })}>
                {child[0]}
                {child[1].version}
              </a>.
            </p>{/if}
          {#if selected.step.function}<FunctionFacts {document} name={selected.step.function} />{/if}
          <Payload value={selected.step} name="step" />
        {:else}
          <p class="muted">Select a step in the graph to see its definition.</p>
        {/if}
      </div>
    </section>
    <Declarations {document} />
  </div>
</div>

<style>
  .split {
    display: flex;
    flex-wrap: wrap;
    align-items: start;
    gap: 16px;
  }
  .graph {
    flex: 9 1 30rem;
    overflow: hidden;
  }
  .side {
    flex: 3 1 20rem;
    overflow-wrap: anywhere;
  }
  .card-body {
    gap: 10px;
  }
  .count > :global(*) {
    text-decoration: underline;
  }
  button {
    min-height: 24px;
    padding: 0;
    border: 0;
    background: none;
    color: var(--accent);
    text-align: left;
  }
</style>
