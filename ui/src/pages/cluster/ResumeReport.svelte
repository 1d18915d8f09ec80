<!-- @component The work that a resume starts, or has started. -->
<script lang="ts">
  import { formatCount, formatDuration } from "../../lib/format";
  import type { ResumeClusterResponse } from "../../lib/schemas";

  const WORK = [
    ["overdue_timers", "Timers that are due"],
    ["overdue_timeouts", "Timeouts that are due"],
    ["tasks_in_flight", "Tasks that may run again"],
    ["overdue_schedules", "Schedules that are due"],
  ] as const;

  let { report }: { report: ResumeClusterResponse } = $props();
</script>

<dl class="facts">
  {#each WORK as [kind, label] (kind)}
    <dt>{label}</dt>
    <dd>
      <strong>{formatCount(report[kind]?.count ?? 0)}</strong>
      {#if report[kind]?.examples?.length}<small class="muted">such as {report[kind].examples.join(", ")}</small>{/if}
    </dd>
  {/each}
  {#if report.timeouts_extended_by_ms}
    <dt>Timeouts extended by</dt>
    <dd>{formatDuration(report.timeouts_extended_by_ms)}</dd>
  {/if}
</dl>
