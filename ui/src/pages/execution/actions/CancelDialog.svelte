<!-- @component Cancels the execution. -->
<script lang="ts">
  import ActionDialog from "../../../components/ActionDialog.svelte";
  import Command from "../../../components/Command.svelte";
  import Banner from "../../../components/Banner.svelte";
  import { getRun } from "../run.svelte";
  import CommandPreview from "./CommandPreview.svelte";
  import { perform } from "./perform";

  let { onclose }: { onclose: () => void } = $props();
  const run = getRun();
  let reason = $state("");
  let force = $state(false);
  const onconfirm = () =>
    perform(run, { route: "cancel", body: { reason: reason || undefined, force } }, "Cancellation requested");
</script>

<ActionDialog title="Cancel {run.id}" confirm="Cancel execution" danger {onconfirm} {onclose}>
  <p>Open work is stopped, and compensations run. A cancelled execution cannot be redriven.</p>
  <label class="field">Reason (optional)<input bind:value={reason} /></label>
  <label class="row"><input type="checkbox" bind:checked={force} />Force: end at once, without compensation</label>
  {#if force}<Banner tone="warning">Work that has taken effect is not undone, also in child executions.</Banner>{/if}
  <CommandPreview request={{ action: "cancel", force }} />
  <Command text={run.command("cancel", [...(reason ? [`--reason=${reason}`] : []), ...(force ? ["--force"] : [])])} />
</ActionDialog>
