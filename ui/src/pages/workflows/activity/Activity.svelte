<!-- @component The starts, failures and durations of a workflow over time. -->
<script lang="ts">
  import Loaded from "../../../components/Loaded.svelte";
  import { get } from "../../../lib/api";
  import { formatCount, formatDuration, formatExactDuration } from "../../../lib/format";
  import { resource } from "../../../lib/resource.svelte";
  import { route, setQuery } from "../../../lib/router.svelte";
  import type { GetActivityResponse } from "../../../lib/schemas";
  import Chart, { type Series } from "./Chart.svelte";

  let { name }: { name: string } = $props();

  const PERIODS = { hour: "Last hour", day: "Last 24 hours", week: "Last 7 days", month: "Last 30 days" };
  const CHARTS: { title: string; series: Series[]; format: (value: number) => string }[] = [
    {
      title: "Executions",
      format: formatCount,
      series: [
        { field: "started", label: "Started", tone: "info" },
        { field: "completed", label: "Completed", tone: "ok" },
        { field: "cancelled", label: "Cancelled", tone: "neutral" },
      ],
    },
    {
      title: "Failures",
      format: formatCount,
      series: [
        { field: "failed_attempts", label: "Attempts", tone: "warning" },
        { field: "failed", label: "Executions", tone: "danger" },
      ],
    },
    {
      title: "Duration of completed runs",
      format: formatDuration,
      series: [
        { field: "duration_p95_ms", label: "95th percentile", tone: "neutral" },
        { field: "duration_p50_ms", label: "Median", tone: "info" },
      ],
    },
  ];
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
    {#each CHARTS as chart (chart.title)}<Chart {...chart} {activity} bind:chosenMs />{/each}
  {/snippet}
</Loaded>
