<!-- @component The dialog of the chosen action. It outlives its button, so an update keeps the user's input. -->
<script lang="ts">
  import { getRun } from "../run.svelte";
  import CancelDialog from "./CancelDialog.svelte";
  import ControlDialog from "./ControlDialog.svelte";
  import DeferredDialog from "./DeferredDialog.svelte";
  import EndAttemptDialog from "./EndAttemptDialog.svelte";
  import MigrateDialog from "./MigrateDialog.svelte";
  import RedriveDialog from "./RedriveDialog.svelte";
  import RerunDialog from "./RerunDialog.svelte";
  import RetainDialog from "./RetainDialog.svelte";
  import RetryNowDialog from "./RetryNowDialog.svelte";
  import { isDeferredResult, isRedrive } from "./rules";
  import SignalDialog from "./SignalDialog.svelte";
  import StayDialog from "./StayDialog.svelte";

  const run = getRun();
  const kind = $derived(run.action?.kind);
  const onclose = () => (run.action = undefined);
</script>

{#if kind === "cancel"}
  <CancelDialog {onclose} />
{:else if kind === "signal"}
  <SignalDialog initial={run.action?.signal} wait={run.action?.wait} {onclose} />
{:else if kind === "migrate"}
  <MigrateDialog {onclose} />
{:else if kind === "retain"}
  <RetainDialog {onclose} />
{:else if kind === "stay"}
  <StayDialog {onclose} />
{:else if kind === "rerun"}
  <RerunDialog unit={run.action?.unit} {onclose} />
{:else if kind === "retry_now"}
  <RetryNowDialog key={run.action?.unit?.key ?? ""} {onclose} />
{:else if kind === "end_attempt"}
  <EndAttemptDialog key={run.action?.unit?.key ?? ""} {onclose} />
{:else if kind && isRedrive(kind)}
  <RedriveDialog {kind} unit={run.action?.unit} {onclose} />
{:else if kind && isDeferredResult(kind)}
  <DeferredDialog {kind} {onclose} />
{:else if kind}
  <ControlDialog {kind} {onclose} />
{/if}
