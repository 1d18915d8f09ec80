<!-- @component The share of the cluster that each workflow uses. It scans the shards, so it loads only on request. -->
<script lang="ts">
  import Card from "../../components/Card.svelte";
  import Loaded from "../../components/Loaded.svelte";
  import Table from "../../components/Table.svelte";
  import { get } from "../../lib/api";
  import { formatBytes, formatCount } from "../../lib/format";
  import { resource } from "../../lib/resource.svelte";
  import type { Usage } from "../../lib/schemas";

  let requests = $state(0);
  const usage = resource(async (signal) => (requests ? get<Usage>("usage", {}, signal) : undefined));
</script>

<Card title="Usage" note="Before compression and replication">
  {#snippet actions()}<button class="button" onclick={() => requests++}>Measure</button>{/snippet}
  {#if requests}
    <Loaded resource={usage}>
      <Table label="Usage by workflow">
        <thead><tr><th>Workflow</th><th>Stored</th><th>Executions</th><th>Open</th><th>Queued tasks</th></tr></thead>
        <tbody>
          {#each usage.data?.workflows ?? [] as row (row.workflow)}
            <tr>
              <td>{row.workflow}</td>
              <td>{row.estimated ? "~" : ""}{formatBytes(row.stored_bytes)}</td>
              {#each [row.executions, row.open, row.queued_tasks] as count, column (column)}
                <td>{formatCount(count, usage.data?.at_least)}</td>
              {/each}
            </tr>
          {/each}
        </tbody>
      </Table>
    </Loaded>
  {/if}
</Card>
