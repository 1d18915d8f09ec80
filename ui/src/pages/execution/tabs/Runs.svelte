<!-- @component The runs of an execution that has continued as new, newest first. -->
<script lang="ts">
  import Empty from "../../../components/Empty.svelte";
  import Loaded from "../../../components/Loaded.svelte";
  import Status from "../../../components/Status.svelte";
  import Time from "../../../components/Time.svelte";
  import { get } from "../../../lib/api";
  import { formatDuration } from "../../../lib/format";
  import { href } from "../../../lib/router.svelte";
  import type { Runs } from "../../../lib/schemas";
  import Pager from "../Pager.svelte";
  import { getRun } from "../run.svelte";

  const PAGE_SIZE = 50;

  const run = getRun();
  /** The position of the first row, counted from the latest run. */
  let from = $state(1);
  const total = $derived(run.explanation.latest_run);
  const to = $derived(Math.min(total, from + PAGE_SIZE - 1));
  const page = run.watch(
    async (signal) => {
      const newest = total - from + 1;
      const { runs = [] } = await get<Runs>(`${run.path}/runs`, { from: total - to + 1, limit: PAGE_SIZE }, signal);
      return runs.filter((row) => row.run <= newest).reverse();
    },
    () => run.summary.status,
  );
</script>

<div class="card">
  <div class="card-header">
    <h2>Runs</h2>
    <Pager {from} {to} {total} size={PAGE_SIZE} onchange={(position) => (from = position)} />
  </div>
  <Loaded resource={page}>
    {#if page.data?.length}
      <table class="table" aria-label="Runs">
        <thead><tr><th>Run</th><th>Status</th><th>Started</th><th class="number">Duration</th></tr></thead>
        <tbody>
          {#each page.data as row (row.run)}
            <tr>
              <td class="row">
                <a data-row href={href(["executions", run.id], { run: row.run })}>
                  Run {row.run}
                </a>{#if row.run === run.number}<small class="muted">shown</small>{/if}
              </td>
              <td><Status status={row.status} /></td>
              <td><Time ms={row.created_at_ms} /></td>
              <td class="number">
                {formatDuration((row.finished_at_ms ?? run.explanation.as_of_ms) - row.created_at_ms)}
              </td>
            </tr>
          {/each}
        </tbody>
      </table>
    {:else}
      <Empty title="These runs have expired">Their retention period has ended. Go back to see newer runs.</Empty>
    {/if}
  </Loaded>
</div>
