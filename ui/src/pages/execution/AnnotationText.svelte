<!-- @component A migration, a refused migration or the origin of a rerun, in one sentence. -->
<script lang="ts">
  import Message from "../../components/Message.svelte";
  import { href } from "../../lib/router.svelte";
  import type { Annotation } from "../../lib/schemas";
  import { canCall } from "../../lib/session.svelte";
  import { diffLink } from "../workflows/load";
  import { getRun } from "./run.svelte";

  let { annotation }: { annotation: Annotation } = $props();
  const run = getRun();
</script>

{#if annotation.type === "migration"}
  {const { from_version, version, seq } = $derived(annotation)}
  Migrated from {from_version} to <strong>{version}</strong>{seq ? "" : " when this run began"}.
  {#if canCall("diffWorkflow")}<a href={diffLink(run.summary.workflow, from_version, version)}>Show changes</a>{/if}
{:else if annotation.type === "migration_refused"}
  This run could not begin on <strong>{annotation.version}</strong>: <Message text={annotation.message} />
{:else}
  {const { origin_execution_id: id, origin_run, from_step } = $derived(annotation)}
  Rerun of <a class="mono" href={href(["executions", id], { run: origin_run })}>{id}</a> from step
  <code>{from_step}</code>{annotation.with_input ? ", with a corrected input" : ""}.
{/if}
