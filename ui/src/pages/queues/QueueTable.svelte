<script lang="ts">
  import LongTable from "../../components/LongTable.svelte";
  import Status from "../../components/Status.svelte";
  import { formatCount, formatDuration } from "../../lib/format";
  import { href } from "../../lib/router.svelte";
  import type { QueueSummary } from "../../lib/schemas";
  import { queueStatus } from "./queue";

  let { queues }: { queues: QueueSummary[] } = $props();
  const key = (queue: QueueSummary) => `${queue.task_name} ${queue.contract_version} ${queue.language}`;
</script>

<LongTable label="Queues" items={queues} {key} first={10}>
  {#snippet head()}
    <th>Task</th><th>Status</th><th class="minor">Version</th>
    <th class="number">Waiting</th>
    {#each ["Longest wait", "Running", "Limited", "Workers", "Free slots"] as heading (heading)}
      <th class="number minor">{heading}</th>
    {/each}
  {/snippet}
  {#snippet cells(queue)}
    <td><a class="mono" data-row href={href(["queues"], { task: queue.task_name })}>{queue.task_name}</a></td>
    <td><Status {...queueStatus(queue)} /></td>
    <td class="muted minor">{queue.contract_version ?? "Built in"}{queue.language && `, ${queue.language} only`}</td>
    <td class="number">{formatCount(queue.backlog, queue.at_least)}</td>
    <td class="number minor">{queue.backlog ? formatDuration(queue.oldest_age_ms) : "–"}{queue.at_least ? "+" : ""}</td>
    <td class="number minor">{formatCount(queue.running ?? 0)}</td>
    <td class="number minor">{formatCount(queue.limited ?? 0)}</td>
    <td class="number minor">{formatCount(queue.workers)}</td>
    <td class="number minor">{formatCount(queue.free_slots)}</td>
  {/snippet}
</LongTable>
