<!-- @component Redrives the execution, or redrives, resolves or fails one unit. -->
<script lang="ts">
  import ActionDialog from "../../../components/ActionDialog.svelte";
  import Command from "../../../components/Command.svelte";
  import JsonField from "../../../components/JsonField.svelte";
  import Banner from "../../../components/Banner.svelte";
  import { parseJson } from "../../../lib/json";
  import { getRun } from "../run.svelte";
  import type { UnitSummary } from "../types";
  import { perform } from "./perform";
  import type { RedriveKind } from "./rules";

  const VERBS = { retry: ["Redrive", "Redriving"], resolve: ["Resolve", "Resolved"], fail: ["Fail", "Failed"] };

  let { kind, unit, onclose }: { kind: RedriveKind; unit?: UnitSummary; onclose: () => void } = $props();
  const run = getRun();
  let text = $state("");
  const output = $derived(text.trim());
  const [verb, outcome] = $derived(VERBS[kind]);
  const target = $derived(unit?.key ?? run.id);
  const uncertain = $derived((unit ? [unit] : run.explanation.units)?.find((unit) => unit.outcome_unknown));
  const flags = $derived([
    ...(unit ? ["--step", unit.key] : []),
    ...(kind === "retry" ? [] : ["--action", kind]),
    ...(output ? [`--value=${output}`] : []),
  ]);

  async function onconfirm() {
    const body = { action: kind, steps: unit && [unit.key], output: output ? parseJson(output) : undefined };
    await perform(run, { route: "redrive", body }, `${outcome} ${target}`);
  }
</script>

<ActionDialog title="{verb} {target}" confirm={verb} danger={kind === "fail"} {onconfirm} {onclose}>
  {#if kind === "resolve"}
    <p>The unit succeeds without running again. Later steps see this output, or <code>null</code> if it is empty.</p>
    <JsonField label="Output" bind:text />
  {:else if kind === "fail"}
    <p>The unit fails with its last error. This can fail the execution and start its compensations.</p>
  {:else if unit}
    <p>The unit runs again, with a fresh retry budget and the same idempotency key.</p>
  {:else}
    <p>
      All {run.summary.finished_at_ms ? "failed and cancelled" : "suspended"} units run again, with fresh retry budgets and
      the same idempotency keys.
    </p>
  {/if}
  {#if uncertain}<Banner tone="warning">
      The outcome of <code>{uncertain.key}</code> is unknown. An earlier attempt may have taken effect.
    </Banner>{/if}
  <Command text={run.command("redrive", ...flags)} />
</ActionDialog>
