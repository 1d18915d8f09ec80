<!-- @component The holders and the next waiters of one key. An idle key has no usage. -->
<script lang="ts">
  import Card from "../../components/Card.svelte";
  import Empty from "../../components/Empty.svelte";
  import LongTable from "../../components/LongTable.svelte";
  import Time from "../../components/Time.svelte";
  import { formatCount } from "../../lib/format";
  import type { LimitKey, Permit } from "../../lib/schemas";
  import ExecutionLink from "../executions/ExecutionLink.svelte";

  let { usage }: { usage?: LimitKey } = $props();
</script>

{#snippet list(title: string, total = 0, permits: Permit[] = [])}
  <Card {title} note={total > permits.length ? `${permits.length} of ${formatCount(total)} listed` : undefined}>
    {#if permits.length}
      <!-- Keyed by position, because two attempts of one unit can hold permits. -->
      <LongTable label={title} items={[...permits.entries()]} key={([index]) => index} first={10}>
        {#snippet head()}
          <th>Execution</th>
          {#if permits[0].unit}<th>Unit</th>{/if}
          <th>Workflow</th>
          <th>Since</th>
        {/snippet}
        {#snippet cells([, { execution_id, unit, workflow, since_ms }])}
          <td class="execution"><ExecutionLink id={execution_id} {unit} row /></td>
          {#if unit}<td class="mono">{unit}</td>{/if}
          <td class="nowrap">{workflow}</td>
          <td class="muted"><Time ms={since_ms} relative /></td>
        {/snippet}
      </LongTable>
    {:else if total}
      <Empty title="{title} are hidden">Listing them needs the <code>list</code> action.</Empty>
    {:else}
      <Empty title="No {title.toLowerCase()}" />
    {/if}
  </Card>
{/snippet}

{#if usage?.next_grant_at_ms}<p>The next permit is due at <Time ms={usage.next_grant_at_ms} />.</p>{/if}
<div class="card-grid">
  {@render list("Holders", usage?.held, usage?.holders)}
  {@render list("Waiters", usage?.waiting, usage?.waiters)}
</div>

<style>
  .execution {
    min-width: 9rem;
  }
</style>
