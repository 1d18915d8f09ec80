<!-- @component Runs the shown version, or a pasted document, over stored histories. -->
<script lang="ts">
  import { onDestroy, untrack } from "svelte";
  import ErrorBanner from "../../../components/ErrorBanner.svelte";
  import { formatCount, plural } from "../../../lib/format";
  import type { WorkflowSummary } from "../../../lib/schemas";
  import { statusStyle } from "../../../lib/status";
  import { STATUSES } from "../../executions/filter";
  import { backtestOf, total } from "./state.svelte";
  import Report from "./Report.svelte";

  const LIMITS = [100, 1000, 10_000, 100_000];

  let { name, version, versions }: { name: string; version: string; versions: WorkflowSummary[] } = $props();
  const backtest = backtestOf(untrack(() => name));
  onDestroy(backtest.stop);

  function onsubmit(event: SubmitEvent) {
    event.preventDefault();
    if (!backtest.request) void backtest.start(version);
  }
</script>

<form class="card card-body stack" {onsubmit}>
  <p class="muted">
    A backtest runs a document over stored histories, with their recorded results, signals and times. It runs no task
    and changes nothing. Steps that depend on a new or changed call are not tested, because its result is unknown.
  </p>
  <div class="field-grid">
    <label class="field">
      Candidate
      <select bind:value={backtest.form.pasted}>
        <option value={false}>Version {version}</option>
        <option value={true}>Pasted document</option>
      </select>
    </label>
    <label class="field">
      Executions of
      <select bind:value={backtest.form.version}>
        <option value="">All versions</option>
        {#each versions as row (row.version)}<option>{row.version}</option>{/each}
      </select>
    </label>
    <label class="field">
      Status
      <select bind:value={backtest.form.status}>
        <option value="">Any status</option>
        {#each STATUSES as status (status)}<option value={status}>{statusStyle(status).label}</option>{/each}
      </select>
    </label>
    <label class="field">
      Limit
      <select bind:value={backtest.form.limit}>
        {#each LIMITS as limit (limit)}<option value={limit}>The newest {formatCount(limit)}</option>{/each}
      </select>
    </label>
  </div>
  {#if backtest.form.pasted}
    <label class="field">
      Document (YAML or JSON)
      <textarea
        class="mono"
        rows="12"
        required
        spellcheck="false"
        autocapitalize="off"
        bind:value={backtest.form.source}></textarea>
    </label>
  {/if}
  <div class="row">
    <button class="button primary" aria-disabled={!!backtest.request}>Run backtest</button>
    {#if backtest.request}<button type="button" class="button" onclick={backtest.stop}>Stop</button>{/if}
    <span class="muted" role="status">
      {#if backtest.request}
        Working…
      {:else if backtest.report}
        Ran {backtest.candidate} over {plural(total(backtest.report), "execution")}.
        {#if backtest.report.next_cursor}Older ones were left out.{/if}
      {/if}
    </span>
  </div>
</form>
{#if backtest.error}<ErrorBanner error={backtest.error} />{/if}
{#if backtest.report}<Report report={backtest.report} />{/if}
