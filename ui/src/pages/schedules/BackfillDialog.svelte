<!-- @component Runs the occurrences of a past period, after showing how many there are. -->
<script lang="ts">
  import ActionDialog from "../../components/ActionDialog.svelte";
  import ErrorBanner from "../../components/ErrorBanner.svelte";
  import Banner from "../../components/Banner.svelte";
  import TextField from "../../components/TextField.svelte";
  import { send } from "../../lib/api";
  import { formatCount, isoTime, plural } from "../../lib/format";
  import { resource } from "../../lib/resource.svelte";
  import type { PreviewScheduleResponse, Schedule } from "../../lib/schemas";
  import { clock } from "../../lib/time.svelte";
  import { toast } from "../../lib/toast.svelte";
  import { formatInZone } from "./labels";

  const PREVIEW_MAX = 1000;

  let { schedule, onchange, onclose }: { schedule: Schedule; onchange: () => void; onclose: () => void } = $props();
  let from = $state("");
  let to = $state("");
  let keepLive = $state(false);
  const { cron, timezone, interval } = $derived(schedule);
  const zone = $derived(clock.utc ? "UTC" : Intl.DateTimeFormat().resolvedOptions().timeZone);
  const [fromMs, toMs] = $derived([from, to].map((text) => Date.parse(clock.utc ? `${text}Z` : text)));

  const preview = resource<Partial<PreviewScheduleResponse>>(async () => {
    if (!(fromMs > 0)) return {};
    return send("POST", "schedules:preview", { cron, timezone, interval, after_ms: fromMs - 1, count: PREVIEW_MAX });
  });
  const times = $derived((preview.data?.next_at_ms ?? []).filter((ms) => ms < toMs));

  async function backfill() {
    const path = `schedules/${encodeURIComponent(schedule.schedule_id)}/backfill`;
    const body = { from: isoTime(fromMs), to: isoTime(toMs), keep_live: keepLive || undefined };
    const result = await send<{ occurrences: number }>("POST", path, body);
    toast(`Backfill of ${plural(result.occurrences, "occurrence")} started.`);
    onchange();
  }
</script>

<ActionDialog
  title="Backfill {schedule.schedule_id}"
  confirm="Start backfill"
  disabled={preview.loading || !times.length}
  onconfirm={backfill}
  {onclose}
>
  <p>
    Runs the occurrences of a past period. One whose execution still exists does not run again. One whose execution has
    expired or was deleted does.
  </p>
  <div class="field-grid">
    <TextField label="From" type="datetime-local" required hint="Inclusive, in {zone}" bind:value={from} />
    <TextField label="To" type="datetime-local" required hint="Exclusive, in {zone}" bind:value={to} />
  </div>
  {#if schedule.overlap !== "allow"}
    <label class="row"><input type="checkbox" bind:checked={keepLive} />Keep every live occurrence</label>
    {#if !keepLive && !schedule.paused}
      <Banner tone="warning">Of the occurrences that become due during the backfill, only the first will run.</Banner>
    {/if}
  {/if}
  {#if preview.error}
    <ErrorBanner error={preview.error} />
  {:else if times.length}
    <Banner tone="info">
      <strong>Occurrences in this period: {formatCount(times.length, times.length === PREVIEW_MAX)}</strong>
      <p>The first is on {formatInZone(times[0], timezone)}.</p>
    </Banner>
  {:else if from && to && !preview.loading}
    <Banner tone="warning">
      {toMs > fromMs ? "This period has no occurrence." : "The end must be after the start."}
    </Banner>
  {/if}
</ActionDialog>
