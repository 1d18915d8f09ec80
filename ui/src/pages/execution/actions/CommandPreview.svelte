<!-- @component The preview of a cancel, redrive or signal. It never blocks the action, which may be urgent. -->
<script lang="ts">
  import DryRun from "../../../components/DryRun.svelte";
  import Finding from "../../../components/Finding.svelte";
  import { send } from "../../../lib/api";
  import { watchDryRun } from "../../../lib/dryRun.svelte";
  import { undoneOnFailure } from "../../../lib/forecast";
  import type { PreviewCommandResponse } from "../../../lib/schemas";
  import { canCall } from "../../../lib/session.svelte";
  import { getRun } from "../run.svelte";
  import Effects from "./Effects.svelte";

  let { request }: { request: object | undefined } = $props();
  const run = getRun();
  const isPermitted = canCall("previewCommand");
  const result = watchDryRun(
    () => (isPermitted ? request : undefined),
    (body) => send<PreviewCommandResponse>("POST", `${run.path}/preview`, body),
  );
</script>

{#if isPermitted}
  <DryRun {result} hint="Complete the form to see what would follow.">
    {#snippet children({ effects, truncated, if_fails })}
      <Effects {effects} />
      {#if !effects?.length}<p class="muted">No step changes at once.</p>{/if}
      {#each undoneOnFailure(run.id, if_fails) as message, index (index)}<Finding
          status="compensating"
          {message}
        />{/each}
      {#if truncated}<p class="muted">The preview stopped early, so more may follow.</p>{/if}
    {/snippet}
  </DryRun>
{/if}
