<!-- @component The whole error of a function's suspended code or step, which the explanation shortens, and its remedies. -->
<script lang="ts">
  import Loaded from "../../components/Loaded.svelte";
  import type { UnitMessage, UnitSummary } from "../../lib/schemas";
  import ActionButton from "./actions/ActionButton.svelte";
  import Frames from "./Frames.svelte";
  import { isActivation } from "./keys";
  import { getRun } from "./run.svelte";
  import { unitRevision } from "./unit/phases";

  let { unit }: { unit: UnitSummary } = $props();
  const run = getRun();
  const key = $derived(unit.key);
  const details = run.watch(
    (signal) => run.get<UnitMessage>("unit", { key }, signal),
    () => unitRevision(unit),
  );
</script>

<Loaded resource={details}>
  <!-- svelte-ignore a11y_no_noninteractive_tabindex (keyboard users must be able to scroll it) -->
  <pre tabindex="0" role="group" aria-label="Error of the function">{details.data?.summary.error?.message}</pre>
  <Frames stack={(details.data?.error_details as { stack?: unknown } | null | undefined)?.stack} />
</Loaded>
<p>
  {#if unit.error?.code === "FUNCTION_DIVERGED"}
    Restore the code or declare the change, and redrive. During a roll-out, first stop the old workers.
  {:else if !isActivation(key) && unit.outcome_unknown}
    The step may have taken effect. Check that, and then retry, resolve or fail it.
  {:else}
    Fix the cause, and redrive.
  {/if}
</p>
<div class="row">
  <ActionButton action={{ kind: "resolve", unit }} />
  <ActionButton action={{ kind: "fail", unit }} />
</div>

<style>
  pre {
    max-height: 20lh;
    padding: 8px 12px;
    border-radius: 6px;
    background: var(--surface);
    overflow-y: auto;
    white-space: pre-wrap;
  }
</style>
