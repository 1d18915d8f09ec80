<!-- @component Confirms an action that has no options. -->
<script lang="ts">
  import ActionDialog from "../../../components/ActionDialog.svelte";
  import Command from "../../../components/Command.svelte";
  import { getRun } from "../run.svelte";
  import { perform } from "./perform";
  import type { ControlKind } from "./rules";

  const TEXTS = {
    pause: ["Pause", "No new work starts. Signals and results are still recorded, and deadlines are not extended."],
    resume: ["Resume", "The execution continues. Timers that became due during the pause fire now."],
    delete: ["Delete", "All its runs and their histories are removed. This cannot be undone."],
  };

  let { kind, onclose }: { kind: ControlKind; onclose: () => void } = $props();
  const run = getRun();
  const [verb, effect] = $derived(TEXTS[kind]);
  let withChildren = $state(false);
  const query = $derived({ with_children: withChildren || undefined });
  const onconfirm = () =>
    perform(run, kind === "delete" ? { method: "DELETE", query } : { route: kind }, `${verb}d ${run.id}`);
</script>

<ActionDialog title="{verb} {run.id}" confirm={verb} danger={kind === "delete"} {onconfirm} {onclose}>
  <p>{effect}</p>
  {#if kind === "delete"}
    <label class="row">
      <input type="checkbox" bind:checked={withChildren} /> Include children and their descendants
    </label>
  {/if}
  <Command text={run.command(kind, withChildren ? ["--with-children"] : [])} />
</ActionDialog>
