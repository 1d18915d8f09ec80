<!-- @component A button that opens an action's dialog. It is absent if the action is not allowed. -->
<script lang="ts">
  import { isActivation } from "../keys";
  import { getRun } from "../run.svelte";
  import { isRedrive, type Action } from "./rules";

  const LABELS = {
    retry: "Redrive",
    retry_now: "Retry now",
    end_attempt: "End attempt",
    resolve: "Resolve",
    fail: "Fail",
    complete_task: "Complete task",
    fail_task: "Fail task",
    pause: "Pause",
    resume: "Resume",
    cancel: "Cancel",
    delete: "Delete",
    signal: "Send signal",
    migrate: "Migrate",
    stay: "Keep current version",
    rerun: "Rerun",
    retain: "Retain",
  };

  let { action, primary = false }: { action: Action; primary?: boolean } = $props();
  const run = getRun();
  const subject = $derived(isActivation(action.unit?.key ?? "") ? " function" : " unit");
  const unitSuffix = $derived(isRedrive(action.kind) ? subject : action.kind === "rerun" ? " from here" : "");
</script>

{#if run.allows(action)}
  <button
    class={["button", { primary, danger: ["fail", "fail_task", "cancel", "delete"].includes(action.kind) }]}
    onclick={() => (run.action = action)}
  >
    {LABELS[action.kind]}{action.unit ? unitSuffix : ""}
  </button>
{/if}
