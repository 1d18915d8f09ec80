<!-- @component The run's input, and its output or error. -->
<script lang="ts">
  import Loaded from "../../../components/Loaded.svelte";
  import Payload from "../../../components/Payload.svelte";
  import ErrorPayload from "../ErrorPayload.svelte";
  import Output from "../Output.svelte";
  import RemotePayload from "../RemotePayload.svelte";
  import { get } from "../../../lib/api";
  import { seesPayloads } from "../../../lib/session.svelte";
  import { getRun } from "../run.svelte";
  import { unitRevision } from "../unit/phases";

  const run = getRun();
  const { status, error, finished_at_ms } = $derived(run.summary);
  // A redrive can correct the input. It also changes the units that have an error.
  const input = run.watch(
    async (signal) => (seesPayloads() ? run.get("input", {}, signal) : { redacted: true }),
    () => `${status} ${run.explanation.units?.filter((unit) => unit.error).map(unitRevision)}`,
  );

  /** The explanation has neither the whole message nor the details. */
  async function readError(signal: AbortSignal) {
    return (await get<{ error?: unknown }>(run.path, { run: run.number }, signal)).error;
  }
</script>

<div class="card-grid">
  <section class="card">
    <div class="card-header"><h2>Input</h2></div>
    <div class="card-body"><Loaded resource={input}><Payload name="input" value={input.data} /></Loaded></div>
  </section>
  <section class="card">
    <div class="card-header"><h2>{error ? "Error" : "Output"}</h2></div>
    <div class="card-body">
      {#if status === "COMPLETED"}
        <RemotePayload name="output" View={Output} load={(signal) => run.get("output", {}, signal)} />
      {:else if error}
        {#key finished_at_ms}<RemotePayload name="error" load={readError} View={ErrorPayload} />{/key}
      {:else}
        <p class="muted">
          {finished_at_ms
            ? "This run ended without an output."
            : "The output appears here when the execution completes."}
        </p>
      {/if}
    </div>
  </section>
</div>
