<!-- @component Keeps an execution past its retention, or releases it. -->
<script lang="ts">
  import ActionDialog from "../../../components/ActionDialog.svelte";
  import Command from "../../../components/Command.svelte";
  import RetainField, { DAY_MS } from "../../../components/RetainField.svelte";
  import { getRun } from "../run.svelte";
  import { perform } from "./perform";

  let { onclose }: { onclose: () => void } = $props();
  const run = getRun();
  let days = $state(400);
  const verb = $derived(days === 0 ? "Release" : "Retain");
  const onconfirm = () =>
    perform(run, { route: "retain", body: { for_ms: days * DAY_MS } }, `${days ? "Retained" : "Released"} ${run.id}`);
</script>

<ActionDialog title="Retain {run.id}" confirm={verb} {onconfirm} {onclose}>
  <p>The execution stays past its retention, and cannot be deleted meanwhile. Its children are not included.</p>
  <RetainField bind:days />
  <Command text={run.command("retain", days === 0 ? ["--release"] : ["--for", `${days}d`])} />
</ActionDialog>
