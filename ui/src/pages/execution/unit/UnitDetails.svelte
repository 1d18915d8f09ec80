<!-- @component One unit: its state, actions, attempts and payloads. -->
<script lang="ts">
  import type { Snippet } from "svelte";
  import Command from "../../../components/Command.svelte";
  import Loaded from "../../../components/Loaded.svelte";
  import Banner from "../../../components/Banner.svelte";
  import Payload from "../../../components/Payload.svelte";
  import Status from "../../../components/Status.svelte";
  import type { UnitMessage } from "../../../lib/schemas";
  import ActionButton from "../actions/ActionButton.svelte";
  import Disclosure from "../Disclosure.svelte";
  import ErrorPayload from "../ErrorPayload.svelte";
  import { isAddedStep } from "../keys";
  import Output from "../Output.svelte";
  import RemotePayload from "../RemotePayload.svelte";
  import { getRun } from "../run.svelte";
  import { unitStatus } from "../steps";
  import Attempts from "./Attempts.svelte";
  import { unitRevision } from "./phases";
  import UnitFacts from "./UnitFacts.svelte";
  import WaitDetails from "./WaitDetails.svelte";

  const ACTIONS = [
    "retry",
    "retry_now",
    "resolve",
    "fail",
    "complete_task",
    "fail_task",
    "end_attempt",
    "rerun",
  ] as const;
  type PayloadName = "input" | "output" | "error_details" | "heartbeat_details";

  const PAYLOADS: [PayloadName, string][] = [
    ["error_details", "Error details"],
    ["heartbeat_details", "Heartbeat details"],
    ["input", "Input"],
    ["output", "Output"],
  ];

  let { key, children }: { key: string; children: Snippet } = $props();
  const run = getRun();
  /** The unit as the last poll saw it, if the explanation mentions it. */
  const polled = $derived(
    run.explanation.units?.find((unit) => unit.key === key) ?? run.steps.find(({ unit }) => unit?.key === key)?.unit,
  );
  let revision = "";
  const details = run.watch((signal) => run.get<UnitMessage>("unit", { key }, signal), currentRevision);

  /** Payloads can be large, so they reload only if this unit may have changed. */
  function currentRevision(): string {
    // The holders of a limit change, and a running task is deferred, without an event in this run.
    const wait = details.data?.summary.wait;
    if (!polled && (wait?.limit || wait?.reason === "running")) return String(run.explanation.as_of_ms);
    if (details.data?.summary.status !== "SUCCEEDED") revision = polled ? unitRevision(polled) : run.revision;
    return revision;
  }

  /** Results come before the facts, so that they need no scrolling. */
  function isResult(name: PayloadName): boolean {
    return name === "error_details" || (name === "output" && isAddedStep(key));
  }

  function reloadHeartbeat() {
    run.live.heartbeats.delete(key);
    void details.refresh();
  }

  async function readPayload(only: PayloadName, signal: AbortSignal) {
    return (await run.get<UnitMessage>("unit", { key, only }, signal))[only];
  }
</script>

{#snippet payloads(data: UnitMessage, selects: (name: PayloadName) => boolean)}
  {#each PAYLOADS.filter(([name]) => selects(name)) as [name, label] (name)}
    {const isLive = $derived(name === "heartbeat_details" && run.live.heartbeats.has(key))}
    {const value = $derived(isLive ? run.live.heartbeats.get(key) : data[name])}
    {const View = $derived(name === "error_details" ? ErrorPayload : name === "output" ? Output : Payload)}
    <!-- The input of an inline step stays in its worker. -->
    {const isUnrecorded = $derived(name === "input" && value === null && isAddedStep(key))}
    {#if !isLive && data.omitted?.includes(name)}
      <Disclosure label="{label} (large)">
        <RemotePayload {name} {View} load={(signal) => readPayload(name, signal)} />
      </Disclosure>
    {:else if value !== undefined && !isUnrecorded}
      <section>
        <h3>{label}</h3>
        <View {name} {value} />
      </section>
    {/if}
  {/each}
{/snippet}

{#if details.error?.code === "NOT_FOUND" && !details.data}
  <p class="muted">
    {run.missing ? "The details were deleted with the execution." : `Run ${run.number} has no unit with this key.`}
  </p>
{:else}
  <Loaded resource={details}>
    {#if details.data}
      {const data = $derived(details.data)}
      {const unit = $derived(polled ?? data.summary)}
      {const error = $derived(data.summary.error)}
      {const actions = $derived(ACTIONS.filter((kind) => run.allows({ kind, unit })))}
      <div class="row">
        <Status status={unitStatus(unit)} />
        {#if unit.outcome_unknown}<Status status="unknown" label="Outcome unknown" />{/if}
        {#if unit.handled && !isAddedStep(key)}<span class="muted">The workflow handled this failure.</span>{/if}
        {#if unitStatus(unit) === "DISPATCHED" && !run.live.connected}<button
            class="button small"
            onclick={reloadHeartbeat}
          >
            Reload heartbeat
          </button>{/if}
      </div>
      {#if unit.wait && unit.status !== "SUSPENDED"}<WaitDetails wait={unit.wait} />{/if}
      {#if error}<Banner tone="danger">
          <strong class="mono">{error.code}</strong>
          <p class="message">{error.message}</p>
        </Banner>{/if}
      {#if unit.outcome_unknown}<p>The work may have taken effect, although no success was reported.</p>{/if}
      {#if actions.length}
        <div class="row">
          {#each actions as kind (kind)}<ActionButton
              action={{ kind, unit }}
              primary={kind === "retry" || kind === "retry_now"}
            />{/each}
        </div>
      {/if}
      {@render payloads(data, isResult)}
      <UnitFacts {unit} input={data.input} idempotencyKey={data.idempotency_key} />
      {@render children()}
      {#if unit.task_name || unit.child_execution_id || unit.attempt > 1}<Attempts {unit} />{/if}
      {@render payloads(data, (name) => !isResult(name))}
      <section>
        <h3>Command line</h3>
        <div class="stack commands">
          <Command text={run.readCommand("units", key)} />
          {#if run.allows({ kind: "retry", unit })}<Command text={run.command("redrive", ["--step", key])} />{/if}
        </div>
      </section>
    {/if}
  </Loaded>
{/if}

<style>
  .message {
    white-space: pre-wrap;
    overflow-wrap: anywhere;
  }
  .commands {
    gap: 6px;
  }
</style>
