<!-- @component Drops a pending or refused migration, by choosing the current version for the next run. -->
<script lang="ts">
  import ActionDialog from "../../../components/ActionDialog.svelte";
  import Command from "../../../components/Command.svelte";
  import { targetFlags, type MigrationTarget } from "../../../migration/target";
  import { getRun } from "../run.svelte";
  import { perform } from "./perform";

  let { onclose }: { onclose: () => void } = $props();
  const run = getRun();
  const body: MigrationTarget = $derived({ version: run.summary.version, at: "next_run" });
  const onconfirm = () => perform(run, { route: "migrate", body }, `Kept version ${body.version}`);
</script>

<ActionDialog title="Keep {run.id} on {body.version}" confirm="Keep version" {onconfirm} {onclose}>
  <p>The migration is dropped. If <code>continue_as_new</code> names a version, the next run still uses that one.</p>
  <Command text={run.command("migrate", targetFlags("--to", body))} />
</ActionDialog>
