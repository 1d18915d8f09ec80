<!-- @component Migrates the execution, once a dry run has shown that it can move. -->
<script lang="ts">
  import ActionDialog from "../../../components/ActionDialog.svelte";
  import Command from "../../../components/Command.svelte";
  import DryRun from "../../../components/DryRun.svelte";
  import Finding from "../../../components/Finding.svelte";
  import { send } from "../../../lib/api";
  import { watchDryRun } from "../../../lib/dryRun.svelte";
  import type { MigrateExecutionResponse } from "../../../lib/schemas";
  import { targetFields, targetFlags, type MigrationTarget } from "../../../migration/target";
  import TargetFields from "../../../migration/TargetFields.svelte";
  import { getRun } from "../run.svelte";
  import Effects from "./Effects.svelte";
  import { perform } from "./perform";

  let { onclose }: { onclose: () => void } = $props();
  const run = getRun();
  let target = $state<MigrationTarget>({ version: "", at: "now" });
  const result = watchDryRun(
    () => targetFields(target),
    (fields) => send<MigrateExecutionResponse>("POST", `${run.path}/migrate`, { ...fields, dry_run: true }),
  );
  const canMove = $derived(["migrated", "scheduled"].includes(result.data?.outcome ?? ""));

  function verdict({ outcome, from_version, version }: MigrateExecutionResponse): string {
    if (outcome === "refused") return `It cannot move to ${version}.`;
    if (outcome === "scheduled") return `This run stays on ${from_version}. The next run begins on ${version}.`;
    return outcome === "migrated" ? `It can move from ${from_version} to ${version}.` : `${version} is already chosen.`;
  }

  function onconfirm() {
    // `latest` may have changed since the dry run.
    const version = result.data?.version;
    const success = target.at === "now" ? `Migrated to ${version}` : `Chose ${version} for the next run`;
    return perform(run, { route: "migrate", body: { ...targetFields(target), version } }, success);
  }
</script>

<ActionDialog title="Migrate {run.id}" confirm="Migrate" disabled={result.loading || !canMove} {onconfirm} {onclose}>
  <p>The execution continues on another version. It keeps its history and timers, and repeats no finished work.</p>
  <TargetFields workflow={run.summary.workflow} current={run.summary.version} bind:target />
  <DryRun {result} hint="Choose a version to see whether the execution can move.">
    {#snippet children(migration)}
      <p>{verdict(migration)}</p>
      {#each migration.obstacles ?? [] as { message }, index (index)}<Finding status="failed" {message} />{/each}
      {#each migration.warnings ?? [] as { message }, index (index)}<Finding status="warning" {message} />{/each}
      <Effects effects={migration.effects} />
    {/snippet}
  </DryRun>
  {#if target.version}<Command text={run.command("migrate", targetFlags("--to", target))} />{/if}
</ActionDialog>
