<!-- @component The open waits of one correlation key. -->
<script lang="ts">
  import Card from "../../components/Card.svelte";
  import Empty from "../../components/Empty.svelte";
  import Table from "../../components/Table.svelte";
  import Time from "../../components/Time.svelte";
  import { href } from "../../lib/router.svelte";
  import type { KeyedWait } from "../../lib/schemas";

  let { waits }: { waits: KeyedWait[] } = $props();
</script>

<Card title="Open waits" note="The oldest wait for a signal gets it">
  {#if waits.length}
    <Table label="Open waits">
      <thead><tr><th>Execution</th><th>Unit</th><th>Signals</th><th class="number">Began</th></tr></thead>
      <tbody>
        {#each waits as { execution_id, unit, signals = [], since_ms }, index (index)}
          <tr>
            <td>
              <a class="mono nowrap" data-row href={href(["executions", execution_id], { unit })}>{execution_id}</a>
            </td>
            <td class="mono nowrap">{unit}</td>
            <td>{signals.join(", ")}</td>
            <td class="number muted"><Time ms={since_ms} relative /></td>
          </tr>
        {/each}
      </tbody>
    </Table>
  {:else}
    <Empty title="Nothing waits for this key" />
  {/if}
</Card>
