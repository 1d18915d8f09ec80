<!-- @component Starts a new execution that keeps this one's results up to a step. -->
<script lang="ts">
  import { untrack } from "svelte";
  import ActionDialog from "../../../components/ActionDialog.svelte";
  import Command from "../../../components/Command.svelte";
  import DryRun from "../../../components/DryRun.svelte";
  import Finding from "../../../components/Finding.svelte";
  import TextField from "../../../components/TextField.svelte";
  import { send } from "../../../lib/api";
  import { watchDryRun } from "../../../lib/dryRun.svelte";
  import { undoneOnFailure } from "../../../lib/forecast";
  import { resource } from "../../../lib/resource.svelte";
  import { href, navigate } from "../../../lib/router.svelte";
  import type { RerunExecutionResponse, SearchUnitsResponse, UnitSummary } from "../../../lib/schemas";
  import { toast } from "../../../lib/toast.svelte";
  import VersionField from "../../../migration/VersionField.svelte";
  import { isAddedStep, isPlainStep } from "../keys";
  import { getRun } from "../run.svelte";
  import { functionOf } from "../steps";
  import { Correction } from "./correction.svelte";
  import CorrectionFields from "./CorrectionFields.svelte";

  /** A later step of a function is chosen in the timeline. */
  const LISTED_UNITS = 500;

  let { unit, onclose }: { unit?: UnitSummary; onclose: () => void } = $props();
  const run = getRun();
  // The id is fixed when the dialog opens, so that a retry after a lost response starts no second execution.
  const generatedId = `${run.summary.workflow}-${crypto.getRandomValues(new BigUint64Array(1))[0].toString(36)}`;
  const plainSteps = $derived(
    run.steps.map(({ step }) => step).filter((step) => isPlainStep(step) && !functionOf(step, run.definitions)),
  );
  const hasFunction = $derived(plainSteps.some((step) => run.definitions.get(step)?.function));
  const page = resource(async (signal) =>
    hasFunction
      ? run.get<SearchUnitsResponse>("units:search", { chronological: true, limit: LISTED_UNITS }, signal)
      : undefined,
  );
  const suggested = untrack(() => unit ?? run.explanation.units?.at(0));
  const keys = $derived([...(page.data?.units ?? []), suggested].map((unit) => unit?.key ?? ""));
  const steps = $derived([...plainSteps, ...new Set(keys.filter(isAddedStep))]);
  const idOf = (name = "") => (isAddedStep(name) ? name : name.slice(name.lastIndexOf(".") + 1));
  let step = $state(untrack(() => idOf(steps.findLast((name) => name === suggested?.key || name === suggested?.step))));
  let version = $state("");
  let id = $state("");
  let correction = $state(new Correction());
  const rerun = (body: object) => send<RerunExecutionResponse>("POST", `${run.path}/rerun`, body);
  const result = watchDryRun(
    () =>
      step && correction.isComplete
        ? { from_step: step, version: version || undefined, ...correction.fields, dry_run: true }
        : undefined,
    rerun,
  );
  const flags = $derived([...(version ? ["--version", version] : []), ...(id.trim() ? [`--id=${id.trim()}`] : [])]);
  const list = (names: string[]) => names.map((name) => `\`${name}\``).join(", ");

  async function onconfirm() {
    const body = { from_step: step, version: result.data?.version, new_execution_id: id.trim() || generatedId };
    const { execution_id, created } = await rerun({ ...body, ...correction.fields });
    toast(created ? `Started ${execution_id}.` : `${execution_id} had already been started.`);
    navigate(href(["executions", execution_id]));
  }
</script>

<ActionDialog
  title="Rerun {run.id}"
  confirm="Rerun"
  wide={correction.enabled}
  disabled={result.loading || !result.data}
  {onconfirm}
  {onclose}
>
  <p>A new execution repeats a step and all that depends on it, with new idempotency keys. It supersedes this one.</p>
  <div class="field-grid">
    <label class="field">
      From step
      <select required bind:value={step}>
        <option value="" disabled>Choose a step</option>
        {#each steps as name (name)}<option value={idOf(name)}>{name}</option>{/each}
      </select>
    </label>
    <VersionField workflow={run.summary.workflow} current={run.summary.version} bind:value={version} />
  </div>
  <TextField label="New execution id" placeholder={generatedId} bind:value={id} />
  <CorrectionFields bind:correction />
  <DryRun {result} hint="{step ? 'Complete the input' : 'Choose a step'} to see which results are kept.">
    {#snippet children({ kept_steps = [], repeated_steps = [], warnings = [], if_fails })}
      {#if kept_steps.length}
        <Finding status="succeeded" message="Keeps the results of {list(kept_steps)}">
          <p class="muted">If the new execution fails or is cancelled, it compensates this work.</p>
        </Finding>
      {:else}
        <Finding status="warning" message="Keeps no results" />
      {/if}
      {#if repeated_steps.length}<Finding status="retry" message="Repeats {list(repeated_steps)}" />{/if}
      {#each warnings as message, index (index)}<Finding status="warning" {message} />{/each}
      {#each undoneOnFailure(run.id, if_fails) as message, index (index)}<Finding
          status="compensating"
          {message}
        />{/each}
    {/snippet}
  </DryRun>
  {#if step}<Command text={run.command("rerun", ["--from", step, ...flags, ...correction.flags])} />{/if}
</ActionDialog>
