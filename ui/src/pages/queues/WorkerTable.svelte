<script lang="ts">
  import LongTable from "../../components/LongTable.svelte";
  import Status from "../../components/Status.svelte";
  import Time from "../../components/Time.svelte";
  import { formatCount, plural } from "../../lib/format";
  import type { WorkerSummary } from "../../lib/schemas";
  import { canCall } from "../../lib/session.svelte";

  let { workers, ontoggle }: { workers: WorkerSummary[]; ontoggle: (worker: WorkerSummary) => void } = $props();

  function failureRate({ recent_results = 0, recent_failures = 0 }: WorkerSummary): string {
    if (!recent_results) return "–";
    return `${Math.floor((100 * recent_failures) / recent_results)}% of ${formatCount(recent_results)}`;
  }
</script>

<LongTable label="Workers" items={workers} key={(worker) => worker.worker_id}>
  {#snippet head()}
    <th>Worker</th><th>Status</th><th class="minor">Runtime</th><th class="minor">Tasks</th>
    {#each ["Sessions", "Slots", "In flight", "Recently failed", "Last seen"] as heading (heading)}
      <th class="number minor">{heading}</th>
    {/each}
    {#if canCall("drainWorker")}<th>Action</th>{/if}
  {/snippet}
  {#snippet cells(worker)}
    {const tasks = $derived((worker.contracts ?? []).map((task) => `${task.task_name}@${task.contract_version}`))}
    <td class="mono">{worker.worker_id}</td>
    <td>
      {#if worker.drained}
        <Status status="paused" label="Drained" />
      {:else}
        <Status status={worker.online ? "online" : "offline"} />
      {/if}
    </td>
    <td class="minor">{worker.runtime} <span class="muted">{worker.sdk}</span></td>
    <td class="minor">
      <details>
        <summary class="nowrap" data-row>{plural(tasks.length, "task")}</summary>
        <pre>{tasks.join("\n")}</pre>
      </details>
    </td>
    <td class="number minor">{formatCount(worker.sessions)}</td>
    <td class="number minor">{worker.slots === undefined ? "–" : formatCount(worker.slots)}</td>
    <td class="number minor">{formatCount(worker.in_flight)}</td>
    <td class="number minor">{failureRate(worker)}</td>
    <td class="number minor">
      {#if worker.last_seen_ms}<Time ms={worker.last_seen_ms} relative />{:else}–{/if}
    </td>
    {#if canCall("drainWorker")}
      {const verb = $derived(worker.drained ? "Resume" : "Drain")}
      <td>
        <button class="button small" aria-label="{verb} {worker.worker_id}" onclick={() => ontoggle(worker)}>
          {verb}…
        </button>
      </td>
    {/if}
  {/snippet}
</LongTable>

<style>
  td {
    vertical-align: baseline;
  }
</style>
