<!-- @component The starts, failures and durations of a workflow over time. -->
<script lang="ts">
  import Loaded from "../../../components/Loaded.svelte";
  import { get } from "../../../lib/api";
  import { formatCount, formatDuration, formatExactDuration } from "../../../lib/format";
  import { resource } from "../../../lib/resource.svelte";
  import { route, setQuery } from "../../../lib/router.svelte";
  import type { GetActivityResponse } from "../../../lib/schemas";
  import Chart from "./Chart.svelte";
  import { errorCodeSeries, failureSeries, type Series } from "./series";

  let { name }: { name: string } = $props();

  const PERIODS = { hour: "Last hour", day: "Last 24 hours", week: "Last 7 days", month: "Last 30 days" };
  const EXECUTIONS: Series[] = [
    { label: "Started", tone: "info", value: (it) => it.started, behind: true },
    { label: "Completed", tone: "ok", value: (it) => it.completed },
    { label: "Cancelled", tone: "neutral", value: (it) => it.cancelled },
  ];
  const DURATIONS: Series[] = [
    { label: "95th percentile", tone: "neutral", value: (it) => it.duration_p95_ms, behind: true },
    { label: "Median", tone: "info", value: (it) => it.duration_p50_ms },
  ];
  const byCode = $derived(route.query.get("split") === "error_code");
  const period = $derived(route.query.get("period") ?? "day");
  const activity = resource(
    (signal) => get<GetActivityResponse>(`workflows/${encodeURIComponent(name)}/activity`, { period }, signal),
    { intervalMs: 5000 },
  );
  let chosenMs = $state<number>();
</script>

<div class="row">
  <select
    aria-label="Period"
    value={period}
    onchange={(event) => setQuery({ period: event.currentTarget.value }, { replace: true })}
  >
    {#each Object.entries(PERIODS) as [value, label] (value)}<option {value}>{label}</option>{/each}
  </select>
  {#if activity.data}
    <span class="muted">
      All versions, {formatExactDuration(activity.data.interval_ms)} per bar. Dashed lines are deployments.
    </span>
  {/if}
</div>
<Loaded resource={activity}>
  {#snippet children(activity)}
    {const failures = $derived((byCode ? errorCodeSeries : failureSeries)(activity.intervals))}
    <Chart title="Executions" series={EXECUTIONS} format={formatCount} {activity} bind:chosenMs />
    <Chart title="Failures" series={failures} format={formatCount} {activity} bind:chosenMs>
      <label class="row muted">
        <input
          type="checkbox"
          checked={byCode}
          onchange={() => setQuery({ split: byCode ? undefined : "error_code" }, { replace: true })}
        />
        By error code
      </label>
    </Chart>
    <Chart title="Duration of completed runs" series={DURATIONS} format={formatDuration} {activity} bind:chosenMs />
  {/snippet}
</Loaded>
