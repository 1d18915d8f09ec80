<script lang="ts">
  import LongTable from "../../components/LongTable.svelte";
  import Status from "../../components/Status.svelte";
  import Time from "../../components/Time.svelte";
  import { formatCount, plural } from "../../lib/format";
  import type { WorkerSummary } from "../../lib/schemas";

  let { workers }: { workers: WorkerSummary[] } = $props();
</script>

<LongTable label="Workers" items={workers} key={(worker) => worker.worker_id}>
  {#snippet head()}
    <th>Worker</th><th>Status</th><th>Runtime</th><th>Tasks</th><th class="number">Sessions</th><th class="number">
      In flight
    </th><th class="number">Last seen</th>
  {/snippet}
  {#snippet cells(worker)}
    {const tasks = $derived((worker.contracts ?? []).map((task) => `${task.task_name}@${task.contract_version}`))}
    <td class="mono">{worker.worker_id}</td>
    <td><Status status={worker.online ? "online" : "offline"} /></td>
    <td>{worker.runtime} <span class="muted">{worker.sdk}</span></td>
    <td>
      <details>
        <summary class="nowrap" data-row>{plural(tasks.length, "task")}</summary>
        <pre>{tasks.join("\n")}</pre>
      </details>
    </td>
    <td class="number">{formatCount(worker.sessions)}</td>
    <td class="number">{formatCount(worker.in_flight)}</td>
    <td class="number"><Time ms={worker.last_seen_ms} relative /></td>
  {/snippet}
</LongTable>

<style>
  td {
    vertical-align: baseline;
  }
</style>
