<!-- @component The buttons and dialogs that change a schedule. -->
<script lang="ts">
  import ActionDialog from "../../components/ActionDialog.svelte";
  import Command from "../../components/Command.svelte";
  import { send } from "../../lib/api";
  import { formatArguments, orbit } from "../../lib/cli";
  import { href, navigate } from "../../lib/router.svelte";
  import type { Schedule } from "../../lib/schemas";
  import { canCall } from "../../lib/session.svelte";
  import { toast } from "../../lib/toast.svelte";
  import BackfillDialog from "./BackfillDialog.svelte";
  import EditDialog from "./EditDialog.svelte";

  const LABELS = {
    trigger: "Trigger",
    pause: "Pause",
    resume: "Resume",
    backfill: "Backfill",
    update: "Edit",
    delete: "Delete",
  };
  const EFFECTS = {
    trigger: "Starts an execution now, even if the schedule is paused or another execution is running.",
    pause: "Stops the schedule, and discards its backlog and its waiting occurrence. Running executions continue.",
    resume: "Continues with the next occurrence. The paused time is not caught up.",
    delete: "Deletes the schedule. This cannot be undone. Running executions continue.",
  };
  type Action = keyof typeof LABELS;

  let { schedule, onchange }: { schedule: Schedule; onchange: () => void } = $props();
  let open = $state<Action>();
  const id = $derived(schedule.schedule_id);
  const offered: Action[] = $derived(["trigger", schedule.paused ? "resume" : "pause", "backfill", "update", "delete"]);
  const onclose = () => (open = undefined);

  async function confirm() {
    const path = `schedules/${encodeURIComponent(id)}`;
    if (open === "delete") {
      await send("DELETE", path);
      toast("Schedule deleted.");
      return navigate(href(["schedules"]), { replace: true });
    }
    const { execution_id, paused } = await send<{ execution_id?: string; paused?: boolean }>(
      "POST",
      `${path}/${open}`,
      {},
    );
    toast(execution_id ? `Started ${execution_id}.` : `Schedule ${paused ? "paused" : "resumed"}.`);
    onchange();
  }
</script>

<!-- Keyed by position, so that the focus stays when Pause becomes Resume. -->
{#each offered.filter((action) => canCall(`${action}Schedule`)) as action, index (index)}
  <button class={["button", { danger: action === "delete" }]} onclick={() => (open = action)}>{LABELS[action]}</button>
{/each}

{#if open === "update"}
  <EditDialog {schedule} onsaved={onchange} {onclose} />
{:else if open === "backfill"}
  <BackfillDialog {schedule} {onchange} {onclose} />
{:else if open}
  <ActionDialog
    title="{LABELS[open]} {id}"
    confirm="{LABELS[open]} schedule"
    danger={open === "delete"}
    onconfirm={confirm}
    {onclose}
  >
    <p>{EFFECTS[open]}</p>
    <Command text="{orbit()} schedule {open} {formatArguments([id])}" />
  </ActionDialog>
{/if}
