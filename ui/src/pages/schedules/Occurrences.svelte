<!-- @component A schedule's unfinished work, and its latest occurrences. -->
<script lang="ts">
  import Card from "../../components/Card.svelte";
  import Empty from "../../components/Empty.svelte";
  import Status from "../../components/Status.svelte";
  import Table from "../../components/Table.svelte";
  import Time from "../../components/Time.svelte";
  import { href } from "../../lib/router.svelte";
  import type { Schedule } from "../../lib/schemas";
  import { can } from "../../lib/session.svelte";
  import ExecutionLink from "../executions/ExecutionLink.svelte";
  import { CAUSES, formatInZone } from "./labels";

  let { schedule }: { schedule: Schedule } = $props();
  const { running = [], backlog = [], recent = [], buffered_at_ms } = $derived(schedule);
  const time = (ms: number) => formatInZone(ms, schedule.timezone);
</script>

{#if running.length || backlog.length || buffered_at_ms}
  {const blocks = $derived(schedule.overlap === "skip" && !backlog.length && !schedule.paused)}
  <Card title="In progress" note={blocks ? "Occurrences are skipped while an execution runs" : undefined}>
    <dl class="card-body facts">
      {#each running as id (id)}<dt>Running</dt>
        <dd><ExecutionLink {id} row /></dd>{/each}
      {#each backlog as period, index (index)}
        <dt>{CAUSES[period.cause]}</dt>
        <dd>{time(period.from_ms)} to {time(period.to_ms)}</dd>
      {/each}
      {#if buffered_at_ms}<dt>Waiting</dt>
        <dd>{time(buffered_at_ms)}</dd>{/if}
    </dl>
  </Card>
{/if}

<Card title="Recent occurrences">
  {#snippet actions()}
    {#if can("list")}<a class="button small" href={href(["executions"], { schedule: schedule.schedule_id })}>
        All executions
      </a>{/if}
  {/snippet}
  {#if recent.length}
    <Table label="Recent occurrences">
      <thead>
        <tr><th>Scheduled for</th><th>Outcome</th><th>Cause</th><th>Execution</th><th class="number">Handled</th></tr>
      </thead>
      <tbody>
        {#each recent as occurrence, index (index)}
          <tr>
            <td class="nowrap">
              {time(occurrence.scheduled_at_ms)}
              {#if occurrence.through_ms}<p class="muted">to {time(occurrence.through_ms)}</p>{/if}
            </td>
            <td><Status status={occurrence.outcome} /></td>
            <td>{CAUSES[occurrence.cause] ?? occurrence.cause}</td>
            <td>
              {#if occurrence.execution_id && occurrence.outcome !== "START_FAILED"}
                <div class="nowrap"><ExecutionLink id={occurrence.execution_id} row /></div>
              {/if}
              <p class="muted sentence">{occurrence.message ?? occurrence.reason}</p>
            </td>
            <td class="number muted"><Time ms={occurrence.handled_at_ms} relative /></td>
          </tr>
        {/each}
      </tbody>
    </Table>
  {:else}
    <Empty title="No occurrences yet">Trigger the schedule to try it now.</Empty>
  {/if}
</Card>
