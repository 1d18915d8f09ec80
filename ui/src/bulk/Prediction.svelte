<!-- @component The executions that would refuse a bulk action, each group with the action that fits it. -->
<script lang="ts">
  import Finding from "../components/Finding.svelte";
  import { plural } from "../lib/format";
  import type { BatchPrediction, PredictedRefusal } from "../lib/schemas";
  import { ACTIONS, actionOn, executionCount, isPermitted, type BulkAction } from "./actions";
  import { refusedIds } from "./preview";

  interface Props {
    prediction: BatchPrediction;
    ids: string[];
    onswitch: (action: BulkAction, ids: string[]) => void;
  }
  let { prediction, ids, onswitch }: Props = $props();

  const EXAMPLES = 3;
  const accepted = $derived(prediction.tested - refusedIds(prediction).length);

  function offerFor({ alternative, execution_ids, parent_ids }: PredictedRefusal) {
    const action = alternative as BulkAction;
    if (!Object.hasOwn(ACTIONS, action) || !isPermitted(action)) return undefined;
    if (parent_ids.length) return { action, ids: parent_ids, noun: "parent" };
    // If the whole sample has one reason, the offer also covers the untested executions.
    return { action, ids: execution_ids.length === prediction.tested ? ids : execution_ids, noun: "execution" };
  }
</script>

{#if accepted}<Finding status="succeeded" message="{executionCount(accepted)} would accept it" />{/if}
{#each prediction.refusals as refusal (refusal)}
  {const offer = $derived(offerFor(refusal))}
  {const refused = $derived(refusal.execution_ids)}
  <Finding status="failed" message="{executionCount(refused.length)} would refuse it: {refusal.message}">
    <p class="mono muted">{refused.slice(0, EXAMPLES).join(", ")}{refused.length > EXAMPLES ? ", …" : ""}</p>
    {#if offer}
      <button type="button" class="button small" onclick={() => onswitch(offer.action, offer.ids)}>
        {actionOn(offer.action, plural(offer.ids.length, offer.noun))} instead…
      </button>
    {/if}
  </Finding>
{/each}
{#if prediction.tested < ids.length}<p class="muted">Only the first {prediction.tested} were tested.</p>{/if}

<style>
  button {
    margin-top: 6px;
  }
</style>
