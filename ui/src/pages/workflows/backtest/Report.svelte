<!-- @component The differences that a backtest found, with examples. -->
<script lang="ts">
  import Empty from "../../../components/Empty.svelte";
  import Figures from "../../../components/Figures.svelte";
  import Finding from "../../../components/Finding.svelte";
  import LongTable from "../../../components/LongTable.svelte";
  import { formatCount } from "../../../lib/format";
  import ExecutionLink from "../../executions/ExecutionLink.svelte";
  import { total, type Report } from "./state.svelte";

  let { report }: { report: Report } = $props();
  const { changed, unchanged, untested, groups = [] } = $derived(report);
</script>

<Figures
  figures={{
    "Would change": formatCount(changed),
    Unchanged: formatCount(unchanged),
    "Not tested": formatCount(untested),
  }}
/>
<div class="card">
  {#if groups.length}
    <LongTable label="Differences" items={groups} key={(group) => group.message}>
      {#snippet head()}<th class="number">Executions</th><th>Difference</th><th>Examples</th>{/snippet}
      {#snippet cells({ kind, message, count, examples = [] })}
        <td class="number"><strong>{formatCount(count)}</strong> of {formatCount(total(report))}</td>
        <td class="text"><Finding status={kind === "untested" ? "skipped" : "warning"} {message} /></td>
        <td class="text">
          {#each examples as { execution_id, detail }, index (index)}
            <p><ExecutionLink id={execution_id} /> <span class="muted">{detail}</span></p>
          {/each}
        </td>
      {/snippet}
    </LongTable>
  {:else if unchanged}
    <Empty title="No differences">Every tested execution would have done the same.</Empty>
  {:else}
    <Empty title="Nothing was tested">No execution matches the version and the status.</Empty>
  {/if}
</div>

<style>
  td {
    line-height: 24px;
    vertical-align: top;
  }
  .text {
    width: 46%;
    min-width: 14rem;
    overflow-wrap: anywhere;
  }
</style>
