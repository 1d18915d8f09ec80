<!-- @component Ends the back-off of a unit. -->
<script lang="ts">
  import ActionDialog from "../../../components/ActionDialog.svelte";
  import Command from "../../../components/Command.svelte";
  import { getRun } from "../run.svelte";
  import CommandPreview from "./CommandPreview.svelte";
  import { perform } from "./perform";

  let { key, onclose }: { key: string; onclose: () => void } = $props();
  const run = getRun();
  const onconfirm = () => perform(run, { route: "redrive", body: { steps: [key] } }, `Retrying ${key}`);
</script>

<ActionDialog title="Retry {key} now" confirm="Retry now" {onconfirm} {onclose}>
  <p>The next attempt starts without waiting for the back-off. It counts towards the retry budget.</p>
  <CommandPreview request={{ action: "redrive", steps: [key] }} />
  <Command text={run.command("redrive", ["--step", key])} />
</ActionDialog>
