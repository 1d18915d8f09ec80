<!-- @component Redrives the execution, or redrives, resolves or fails one unit. It can migrate first. -->
<script lang="ts">
  import ActionDialog from "../../../components/ActionDialog.svelte";
  import Command from "../../../components/Command.svelte";
  import JsonField from "../../../components/JsonField.svelte";
  import Banner from "../../../components/Banner.svelte";
  import { jsonError, parseJson } from "../../../lib/json";
  import type { UnitSummary } from "../../../lib/schemas";
  import { canCall } from "../../../lib/session.svelte";
  import { targetFields, targetFlags, type MigrationTarget } from "../../../migration/target";
  import TargetFields from "../../../migration/TargetFields.svelte";
  import { isActivation, isAddedStep } from "../keys";
  import { getRun } from "../run.svelte";
  import CommandPreview from "./CommandPreview.svelte";
  import { Correction } from "./correction.svelte";
  import CorrectionFields from "./CorrectionFields.svelte";
  import { perform } from "./perform";
  import type { RedriveKind } from "./rules";

  const VERBS = { retry: ["Redrive", "Redriving"], resolve: ["Resolve", "Resolved"], fail: ["Fail", "Failed"] };
  const FUNCTION_EFFECTS = {
    retry: "The function's code runs again from the top. Finished steps return their recorded results.",
    resolve: "The function ends with this output, without its code. Its open steps are stopped and compensated.",
    fail: "The function fails with this error, and its steps are compensated.",
  };

  let { kind, unit, onclose }: { kind: RedriveKind; unit?: UnitSummary; onclose: () => void } = $props();
  const run = getRun();
  let text = $state("");
  let correction = $state(new Correction());
  let migration = $state<MigrationTarget>({ version: "" });
  const output = $derived(text.trim());
  const [verb, outcome] = $derived(VERBS[kind]);
  const target = $derived(unit?.key ?? run.id);
  const isInFunction = $derived(unit && (isActivation(unit.key) || isAddedStep(unit.key)));
  const uncertain = $derived((unit ? [unit] : run.explanation.units)?.find((unit) => unit.outcome_unknown));
  const isMigrated = $derived(
    migration.version || run.annotations.some(({ type, seq }) => type === "migration" && seq),
  );
  const exception = $derived(
    correction.enabled
      ? ", unless the correction changes a unit's input"
      : isMigrated
        ? ", unless the new version changes the input"
        : "",
  );
  const flags = $derived([
    ...(unit ? ["--step", unit.key] : []),
    ...(kind === "retry" ? [] : ["--action", kind]),
    ...(output ? [`--value=${output}`] : []),
    ...targetFlags("--version", migration),
    ...correction.flags,
  ]);
  const fields = () => ({
    steps: unit && [unit.key],
    output: output ? parseJson(output) : undefined,
    ...targetFields(migration),
    ...correction.fields,
  });
  const request = $derived(
    (output && jsonError(output)) || !correction.isComplete
      ? undefined
      : { action: "redrive", redrive_action: kind, ...fields() },
  );

  async function onconfirm() {
    await perform(run, { route: "redrive", body: { action: kind, ...fields() } }, `${outcome} ${target}`);
  }
</script>

<ActionDialog
  title="{verb} {target}"
  confirm={verb}
  wide={correction.enabled}
  danger={kind === "fail"}
  disabled={!correction.isComplete}
  {onconfirm}
  {onclose}
>
  {#if unit && isActivation(unit.key)}
    <p>{FUNCTION_EFFECTS[kind]}</p>
  {:else if kind === "resolve"}
    <p>The unit succeeds without running again. Later steps see this output, or <code>null</code> if it is empty.</p>
  {:else if kind === "fail"}
    <p>The unit fails with its last error. This can fail the execution and start its compensations.</p>
  {:else if unit}
    <p>The unit runs again, with a fresh retry budget and the same idempotency key{exception}.</p>
  {:else}
    <p>
      All {run.summary.finished_at_ms ? "failed and cancelled" : "suspended"} units run again, with fresh retry budgets and
      the same idempotency keys{exception}.
    </p>
  {/if}
  {#if kind === "resolve"}<JsonField label="Output" bind:text />{/if}
  {#if kind === "retry"}<p class="muted">
      A child continues from its failed step if it can. The preview warns of finished work that runs again.
    </p>{/if}
  {#if uncertain}<Banner tone="warning">
      The outcome of <code>{uncertain.key}</code> is unknown. An earlier attempt may have taken effect.
    </Banner>{/if}
  {#if canCall("migrateExecution")}
    <TargetFields workflow={run.summary.workflow} current={run.summary.version} bind:target={migration} />
  {/if}
  {#if kind === "retry" && !isInFunction}<CorrectionFields bind:correction />{/if}
  <CommandPreview {request} />
  <Command text={run.command("redrive", flags)} />
</ActionDialog>
