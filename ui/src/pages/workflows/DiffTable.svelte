<!-- @component The old and the new value of each changed field. -->
<script lang="ts">
  import LongTable from "../../components/LongTable.svelte";
  import Payload from "../../components/Payload.svelte";
  import Status from "../../components/Status.svelte";
  import { formatJson, type Json } from "../../lib/json";
  import type { DiffWorkflowResponse } from "../../lib/schemas";
  import type { Tone } from "../../lib/status";

  const MAX_INLINE_CHARACTERS = 600;

  let { diff }: { diff: DiffWorkflowResponse } = $props();
</script>

{#snippet side(value: Json | undefined, name: string, tone: Tone)}
  {const text = $derived(formatJson(value, 2))}
  <td class="value">
    {#if value === undefined}
      <span class="muted">–</span>
    {:else if text.length > MAX_INLINE_CHARACTERS}
      <Payload {value} {name} />
    {:else}
      <pre data-tone={tone}>{text}</pre>
    {/if}
  </td>
{/snippet}

<LongTable label="Changes" items={diff.changes ?? []} key={(change) => change} first={50}>
  {#snippet head()}
    <th>Step</th><th>Field</th><th>Change</th><th>In {diff.from.version}</th><th>In {diff.to.version}</th>
  {/snippet}
  {#snippet cells({ kind, step, field, before, after })}
    <th scope="row" class={step ? "mono" : "muted"}>{step ?? "Document"}</th>
    <td class={field ? "mono" : "muted nowrap"}>{field || "Whole step"}</td>
    <td><Status status={kind} /></td>
    {@render side(before, "before", "danger")}
    {@render side(after, "after", "ok")}
  {/snippet}
</LongTable>

<style>
  th,
  td {
    vertical-align: baseline;
  }
  .value {
    width: 33%;
    min-width: 12rem;
  }
  pre {
    padding: 3px 8px;
    border-radius: 6px;
    background: var(--tone-bg);
    white-space: pre-wrap;
    overflow-wrap: anywhere;
  }
</style>
