<!-- A bulk action: shows a dry run, asks for a reason, then opens the progress of the batch. -->
<script lang="ts">
  import { onMount, untrack } from "svelte";
  import ActionDialog from "../components/ActionDialog.svelte";
  import DryRun from "../components/DryRun.svelte";
  import JsonField from "../components/JsonField.svelte";
  import RetainField, { DAY_MS } from "../components/RetainField.svelte";
  import Banner from "../components/Banner.svelte";
  import { ApiError, send } from "../lib/api";
  import { watchDryRun } from "../lib/dryRun.svelte";
  import { parseJson } from "../lib/json";
  import { href, navigate } from "../lib/router.svelte";
  import { seesPayloads } from "../lib/session.svelte";
  import { checkMigration } from "../migration/check";
  import CheckReport from "../migration/CheckReport.svelte";
  import { targetFields, type MigrationTarget } from "../migration/target";
  import TargetFields from "../migration/TargetFields.svelte";
  import { ACTIONS, actionOn, executionCount, isPermitted, type BulkAction } from "./actions";
  import { consentFields, consentIds, mayNeedConsent, type OnRepeat } from "./consent";
  import ConsentField from "./ConsentField.svelte";
  import { clusterCanSkip, dryRun, predict, refusedIds, type BulkRequest, type Preview } from "./preview";
  import Prediction from "./Prediction.svelte";
  import RerunFields from "./RerunFields.svelte";
  import PreviewSummary from "./PreviewSummary.svelte";
  import WorkflowField from "./WorkflowField.svelte";

  let { request, onclose }: { request: BulkRequest; onclose: () => void } = $props();

  // The dialog keeps its first request and never polls, so the set cannot change after the user has seen it.
  const initial = untrack(() => request);
  let action = $state(initial.action);
  let target = $state.raw(initial.target);
  const { label, effect, danger } = $derived(ACTIONS[action]);
  const isMigration = initial.action === "migrate";
  const isPredictable = $derived(seesPayloads() && ["redrive", "retry_now", "rerun"].includes(action));
  const mayRepeat = $derived(action === "redrive" || action === "rerun");
  const { filter } = initial.target;
  const knownWorkflow = filter?.workflow ?? initial.workflow;

  let preview = $state.raw<Preview>();
  let previewError = $state<string>();
  let outcomeUnknown = $state(false);
  let note = $state("");
  let force = $state(initial.force ?? false);
  let withChildren = $state(false);
  let onRepeat = $state<OnRepeat>("skip");
  let fromStep = $state("");
  let signal = $state("");
  let days = $state(400);
  let payload = $state("{}");
  let workflow = $state(knownWorkflow);
  let migration = $state<MigrationTarget>({ version: initial.version ?? "", at: isMigration ? "now" : undefined });
  const ids = $derived(preview?.execution_ids ?? []);
  const check = watchDryRun(() => {
    const fields = targetFields(migration);
    return isMigration && fields && ids.length ? { ...fields, execution_ids: ids } : undefined;
  }, checkMigration);
  const batch = $derived({
    action,
    execution_ids: ids,
    ...targetFields(migration),
    ...(action === "rerun" && { from_step: fromStep.trim() }),
  });
  const prediction = watchDryRun(
    () => (isPredictable && ids.length && batch.from_step !== "" ? batch : undefined),
    predict,
  );
  const skipSupport = watchDryRun(
    () => (mayRepeat && ids.length ? ids[0] : undefined),
    (id) => clusterCanSkip(action, id),
  );
  // While this is unknown, the batch asks the cluster to skip. One that cannot will refuse the batch.
  const canSkip = $derived(skipSupport.data !== false);
  const predicted = $derived(prediction.loading ? undefined : prediction.data);
  const refused = $derived(predicted ? refusedIds(predicted) : []);
  const skipped = $derived(onRepeat === "skip" ? consentIds(predicted) : []);
  const awaitsPrediction = $derived(isPredictable && !prediction.data && !prediction.error);
  const asksConsent = $derived(
    mayRepeat &&
      ids.length > 0 &&
      (onRepeat === "run" || (!awaitsPrediction && mayNeedConsent(prediction.data, ids.length))),
  );
  const awaitsWarnings = $derived(
    isPredictable && (action === "rerun" ? !predicted : mayRepeat && !canSkip && prediction.loading),
  );
  const count = $derived(
    isMigration ? !check.loading && check.data?.movable : ids.length - refused.length - skipped.length,
  );

  async function load() {
    const requested = workflow;
    preview = previewError = undefined;
    if (isMigration && !workflow) return;
    try {
      const found = await dryRun({ action, target, workflow });
      if (requested === workflow) preview = found;
    } catch (error) {
      previewError = (error as Error).message;
    }
  }
  onMount(load);

  function chooseWorkflow(name: string) {
    workflow = name;
    migration.version = "";
    void load();
  }

  function onswitch(next: BulkAction, chosen: string[]) {
    // Parents can belong to any workflow, and need not match the filter.
    const isSubset = chosen.every((id) => ids.includes(id));
    if (!isSubset) workflow = undefined;
    action = next;
    target = { ids: chosen, filter: isSubset ? target.filter : undefined };
    migration = { version: "" };
    onRepeat = "skip";
    preview = { execution_ids: chosen, total: chosen.length };
  }

  async function onconfirm() {
    const accepted = ids.filter((id) => !refused.includes(id));
    const body = {
      ...batch,
      ...(mayRepeat ? consentFields(accepted, skipped, onRepeat, { canSkip }) : { execution_ids: accepted }),
      // The batch skips an execution that no longer matches.
      filter: target.filter,
      note: note.trim(),
      ...(action === "cancel" && { reason: note.trim(), force }),
      ...(action === "retain" && { for_ms: days * DAY_MS }),
      ...(withChildren && { with_children: true }),
      ...(action === "signal" && { signal: signal.trim(), payload: parseJson(payload.trim() || "{}") }),
    };
    try {
      const { batch_id } = await send<{ batch_id: string }>("POST", "executions:batch", body);
      navigate(href(["batches", batch_id]));
    } catch (error) {
      const isRefusal =
        error instanceof ApiError && ((error.status >= 400 && error.status < 500) || error.code === "NO_LEADER");
      outcomeUnknown ||= !isRefusal;
      throw error;
    }
  }
</script>

<ActionDialog
  title={actionOn(action, "executions")}
  confirm={count ? actionOn(action, executionCount(count)) : label}
  {danger}
  disabled={!count || awaitsWarnings}
  {onconfirm}
  {onclose}
>
  <p>{force ? "The executions end immediately, and nothing is compensated. This cannot be undone." : effect}</p>
  {#if isMigration && !knownWorkflow}<WorkflowField
      names={filter?.workflows?.split(",")}
      onchange={chooseWorkflow}
    />{/if}
  {#if preview}
    <PreviewSummary {preview} {target} />
  {:else if previewError}
    <Banner tone="danger">
      The dry run failed: {previewError}
      <button type="button" class="button small" onclick={load}>Try again</button>
    </Banner>
  {:else if workflow || !isMigration}
    <p class="muted" role="status">Dry run: finding the executions…</p>
  {/if}
  {#if workflow && isMigration}
    <TargetFields {workflow} current={filter?.version} bind:target={migration} />
    {#if ids.length}
      <DryRun result={check} hint="Choose a version to see which executions can move.">
        {#snippet children(check)}<CheckReport {check} />{/snippet}
      </DryRun>
    {/if}
  {:else if workflow && action === "redrive" && isPermitted("migrate")}
    <TargetFields {workflow} current={filter?.version} bind:target={migration} />
    {#if migration.version}
      <Banner>
        A step whose input changes can get a new idempotency key. An execution that cannot move is not redriven.
      </Banner>
    {/if}
  {:else if action === "rerun"}
    <RerunFields {workflow} bind:step={fromStep} bind:version={migration.version} />
  {:else if action === "retain"}
    <RetainField bind:days />
  {:else if action === "signal"}
    <label class="field">Signal name <input type="text" required bind:value={signal} /></label>
    <JsonField label="Payload" bind:text={payload} />
  {/if}
  {#if isPredictable && ids.length}
    <DryRun result={prediction} hint="Name a step to see which executions can be rerun.">
      {#snippet children(prediction)}<Prediction {prediction} {ids} {onswitch} />{/snippet}
    </DryRun>
  {/if}
  {#if asksConsent}<ConsentField {canSkip} bind:value={onRepeat} />{/if}
  <label class="field">
    Reason (required)
    <input
      type="text"
      required
      pattern=".*\S.*"
      maxlength="1000"
      placeholder="Stored with the batch, for other operators"
      bind:value={note}
    />
  </label>
  {#if action === "cancel"}
    <label class="row"><input type="checkbox" bind:checked={force} /> Force: end without compensation</label>
  {:else if action === "delete"}
    <label class="row">
      <input type="checkbox" bind:checked={withChildren} /> Include children and their descendants
    </label>
  {/if}
  {#if outcomeUnknown}
    <Banner tone="warning">
      The batch may have started. Check <a href={href(["batches"])}>Batches</a> first, because another try starts a second
      one.
    </Banner>
  {/if}
</ActionDialog>
