<!-- @component The reason why a unit waits, with the buffered signals that did not match. -->
<script lang="ts">
  import Time from "../../../components/Time.svelte";
  import { formatCount } from "../../../lib/format";
  import type { Wait } from "../../../lib/schemas";
  import { statusStyle } from "../../../lib/status";
  import AwaitedLimit from "../../limits/AwaitedLimit.svelte";
  import CorrelationKey from "../../signals/CorrelationKey.svelte";
  import ActionButton from "../actions/ActionButton.svelte";
  import Disclosure from "../Disclosure.svelte";
  import { readEvent } from "../history/events";
  import RemotePayload from "../RemotePayload.svelte";
  import { getRun } from "../run.svelte";

  const DEADLINES: Record<string, string> = { retry: "Next attempt", timer: "Wakes" };

  let { wait }: { wait: Wait } = $props();
  const run = getRun();
  const { unmatched = [], unmatched_count = 0, signals = [] } = $derived(wait);
</script>

<!-- The message has durations, so announcing each change would never stop. -->
<div class="wait" data-tone={statusStyle(wait.reason).tone}>
  <p>{wait.message}</p>
  {#if wait.limit}<AwaitedLimit wait={wait.limit} />{/if}
  {#if wait.key}<p>
      <span class="muted">Correlation key</span>
      <CorrelationKey workflow={run.summary.workflow} key={wait.key} />
    </p>{/if}
  {#if wait.until_ms}<p class="muted">{DEADLINES[wait.reason] ?? "Times out"} at <Time ms={wait.until_ms} /></p>{/if}
</div>
{#if signals.length && run.allows({ kind: "signal" })}
  <div class="row"><ActionButton action={{ kind: "signal", signal: signals[0], wait }} /></div>
{/if}
{#if unmatched.length}
  <section>
    <h3>Signals that did not match</h3>
    {#each unmatched.map(({ seq }) => seq) as seq, index (seq)}
      <Disclosure label="{unmatched[index].signal} (event {seq})">
        <RemotePayload name="signal-{seq}" load={async (signal) => (await readEvent(run, seq, signal))?.payload} />
      </Disclosure>
    {/each}
    {#if unmatched_count > unmatched.length}<p class="muted">
        The history has {formatCount(unmatched_count - unmatched.length)} more.
      </p>{/if}
  </section>
{/if}

<style>
  .wait {
    padding: 8px 12px;
    border-radius: 6px;
    background: var(--tone-bg);
    overflow-wrap: anywhere;
  }
</style>
