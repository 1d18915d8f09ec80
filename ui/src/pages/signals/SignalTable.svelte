<!-- @component Keyed signals with their states. -->
<script lang="ts">
  import Message from "../../components/Message.svelte";
  import Status from "../../components/Status.svelte";
  import Table from "../../components/Table.svelte";
  import Time from "../../components/Time.svelte";
  import type { KeyedSignal } from "../../lib/schemas";
  import ExecutionLink from "../executions/ExecutionLink.svelte";
  import CorrelationKey from "./CorrelationKey.svelte";

  let { workflow, signals }: { workflow: string; signals: KeyedSignal[] } = $props();
</script>

<Table label="Keyed signals">
  <thead>
    <tr>
      <th>Key</th><th>Signal</th><th>State</th><th>Execution</th><th>Deduplication id</th><th class="number">
        Received
      </th><th class="number">Expires</th>
    </tr>
  </thead>
  <tbody>
    {#each signals as { key, signal, state, execution_id, error, dedup_id, ...times }, index (index)}
      <tr>
        <td><CorrelationKey {workflow} {key} row /></td>
        <td class="nowrap">{signal}</td>
        <td><Status status={state} /></td>
        <td>
          {#if execution_id}<div class="nowrap"><ExecutionLink id={execution_id} /></div>{:else}–{/if}
          {#if error}<p class="muted sentence"><Message text={error} /></p>{/if}
        </td>
        <td class="mono">{dedup_id ?? "–"}</td>
        <td class="number muted"><Time ms={times.received_at_ms} relative /></td>
        <td class="number muted"><Time ms={execution_id ? undefined : times.expires_at_ms} relative /></td>
      </tr>
    {/each}
  </tbody>
</Table>
