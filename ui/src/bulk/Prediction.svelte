<!-- @component What a bulk action would repeat, and who would refuse it, each group with the action that fits. -->
<script lang="ts">
  import Finding from "../components/Finding.svelte";
  import { plural } from "../lib/format";
  import type { PredictedRefusal } from "../lib/schemas";
  import { ACTIONS, actionOn, executionCount, isPermitted, type BulkAction } from "./actions";
  import { consentIds } from "./consent";
  import { refusedIds, type Prediction } from "./preview";

  interface Props {
    prediction: Prediction;
    ids: string[];
    onswitch: (action: BulkAction, ids: string[]) => void;
  }
  let { prediction, ids, onswitch }: Props = $props();

  const EXAMPLES = 3;
  const accepted = $derived(prediction.tested - refusedIds(prediction).length - consentIds(prediction).length);

  function offerFor({ alternative, execution_ids, parent_ids }: PredictedRefusal) {
    const action = alternative as BulkAction;
    if (!Object.hasOwn(ACTIONS, action) || !isPermitted(action)) return undefined;
    if (parent_ids.length) return { action, ids: parent_ids, noun: "parent" };
    // If the whole sample has one reason, the offer also covers the untested executions.
    return { action, ids: execution_ids.length === prediction.tested ? ids : execution_ids, noun: "execution" };
  }
</script>

{#snippet examples(group: string[])}
  <p class="mono muted">{group.slice(0, EXAMPLES).join(", ")}{group.length > EXAMPLES ? ", …" : ""}</p>
{/snippet}

{#if accepted}<Finding status="succeeded" message="{executionCount(accepted)} would accept it" />{/if}
{#each prediction.needs_consent ?? [] as { message, execution_ids } (message)}
  <Finding status="warning" message="{executionCount(execution_ids.length)} would need consent: {message}">
    {@render examples(execution_ids)}
  </Finding>
{/each}
{#each prediction.refusals as refusal (refusal)}
  {const offer = $derived(offerFor(refusal))}
  {const refused = $derived(refusal.execution_ids)}
  <Finding status="failed" message="{executionCount(refused.length)} would refuse it: {refusal.message}">
    {@render examples(refused)}
    {#if offer}
      <button type="button" class="button small" onclick={() => onswitch(offer.action, offer.ids)}>
        {actionOn(offer.action, plural(offer.ids.length, offer.noun))} instead…
      </button>
    {/if}
  </Finding>
{/each}
{#if prediction.tested < ids.length}<p class="muted">Only the first {prediction.tested} were tested.</p>{/if}
{#if prediction.reruns?.size}
  {const { size, groups } = $derived(prediction.reruns)}
  {#if size < ids.length - refusedIds(prediction).length}
    <p class="muted">The first {size} reruns are a sample. The others may repeat other work.</p>
  {/if}
  {#each groups as { status, message, ids: group } (message)}
    <Finding {status} message="{group.length} of {size}: {message}">
      {#if group.length < size}{@render examples(group)}{/if}
    </Finding>
  {/each}
{/if}

<style>
  button {
    margin-top: 6px;
  }
</style>
