<!-- @component A unit's attempts, newest first. -->
<script lang="ts">
  import Loaded from "../../../components/Loaded.svelte";
  import Status from "../../../components/Status.svelte";
  import Time from "../../../components/Time.svelte";
  import { formatCount, formatDuration } from "../../../lib/format";
  import { href } from "../../../lib/router.svelte";
  import type { UnitSummary } from "../../../lib/schemas";
  import Pager from "../Pager.svelte";
  import { getRun } from "../run.svelte";
  import { watchUnitHistory } from "./unitHistory";

  const PAGE_SIZE = 5;

  let { unit }: { unit: UnitSummary } = $props();
  const run = getRun();
  const history = watchUnitHistory(run, () => unit);
  const attempts = $derived(history.data?.phases.filter((phase) => phase.attempt).reverse() ?? []);
  let from = $state(1);
  const to = $derived(Math.min(attempts.length, from + PAGE_SIZE - 1));
</script>

<Loaded resource={history}>
  {#if attempts.length}
    <section>
      <h3>Attempts</h3>
      {#if history.data?.truncated}<p class="muted">
          These are the first {formatCount(attempts.length)}. The history has the rest.
        </p>{/if}
      <ol>
        {#each attempts.slice(from - 1, to) as { attempt, status, unknown, fromMs, toMs, worker, child, error }, index (index)}
          <li>
            <div class="row spread">
              <span class="row">
                Attempt {attempt}<Status
                  status={!toMs && unit.wait?.reason === "deferred" ? "deferred" : status}
                />{#if unknown}<Status status="unknown" label="Outcome unknown" />{/if}
              </span>
              <span class="muted">{formatDuration((toMs ?? run.endMs) - fromMs)}</span>
            </div>
            <small class="muted"><Time ms={fromMs} />{worker && ` · ${worker}`}</small>
            {#if child}<p><a href={href(["executions", child])}>{child}</a></p>{/if}
            {#if error}<p class="error" title={error.message}><code>{error.code}</code> {error.message}</p>{/if}
          </li>
        {/each}
      </ol>
      {#if attempts.length > PAGE_SIZE}<Pager
          {from}
          {to}
          size={PAGE_SIZE}
          total={attempts.length}
          onchange={(position) => (from = position)}
        />{/if}
    </section>
  {/if}
</Loaded>

<style>
  ol {
    padding: 0;
    list-style: none;
  }
  li {
    padding-block: 8px;
    border-top: 1px solid var(--border);
  }
  .error {
    display: -webkit-box;
    overflow: hidden;
    -webkit-box-orient: vertical;
    -webkit-line-clamp: 3;
    line-clamp: 3;
  }
</style>
