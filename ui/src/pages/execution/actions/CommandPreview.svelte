<!-- @component The preview of a cancel, redrive or signal. It never blocks the action, which may be urgent. -->
<script lang="ts">
  import DryRun from "../../../components/DryRun.svelte";
  import { send } from "../../../lib/api";
  import { watchDryRun } from "../../../lib/dryRun.svelte";
  import type { Effect } from "../../../lib/schemas";
  import { canCall } from "../../../lib/session.svelte";
  import { getRun } from "../run.svelte";
  import Effects from "./Effects.svelte";

  let { request }: { request: object | undefined } = $props();
  const run = getRun();
  const isPermitted = canCall("previewCommand");
  const result = watchDryRun(
    () => (isPermitted ? request : undefined),
    (body) => send<{ effects?: Effect[]; truncated?: boolean }>("POST", `${run.path}/preview`, body),
  );
</script>

{#if isPermitted}
  <DryRun {result} hint="Complete the form to see what would follow.">
    {#snippet children({ effects, truncated })}
      <Effects {effects} />
      {#if !effects?.length}<p class="muted">No step changes at once.</p>{/if}
      {#if truncated}<p class="muted">The preview stopped early, so more may follow.</p>{/if}
    {/snippet}
  </DryRun>
{/if}
