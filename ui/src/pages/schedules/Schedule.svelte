<script lang="ts">
  import Card from "../../components/Card.svelte";
  import Empty from "../../components/Empty.svelte";
  import Loaded from "../../components/Loaded.svelte";
  import Page from "../../components/Page.svelte";
  import Payload from "../../components/Payload.svelte";
  import Status from "../../components/Status.svelte";
  import Time from "../../components/Time.svelte";
  import { get } from "../../lib/api";
  import { resource } from "../../lib/resource.svelte";
  import { href } from "../../lib/router.svelte";
  import type { Schedule } from "../../lib/schemas";
  import { can } from "../../lib/session.svelte";
  import Actions from "./Actions.svelte";
  import { OVERLAP_POLICIES } from "./labels";
  import NextTimes from "./NextTimes.svelte";
  import Occurrences from "./Occurrences.svelte";
  import Repeats from "./Repeats.svelte";

  let { id }: { id: string } = $props();
  const current = resource((signal) => get<Schedule>(`schedules/${encodeURIComponent(id)}`, {}, signal), {
    intervalMs: 3000,
  });
  const deleted = $derived(current.error?.code === "SCHEDULE_NOT_FOUND");
</script>

<Page title={id} crumbs={[{ label: "Schedules", href: href(["schedules"]) }]}>
  {#snippet badge()}
    {#if current.data}<Status status={deleted ? "deleted" : current.data.paused ? "paused" : "active"} />{/if}
  {/snippet}
  {#snippet actions()}
    {#if current.data && !deleted}<Actions schedule={current.data} onchange={current.refresh} />{/if}
  {/snippet}
  <Loaded resource={current}>
    {#snippet children(schedule)}
      {const { workflow, version, catch_up_window, input = {} } = $derived(schedule)}
      <div class="card-grid">
        <Card title="Settings">
          <dl class="card-body facts">
            <dt>Workflow</dt>
            <dd>
              {#if can("read")}<a href={href(["workflows", workflow], { version })}>{workflow}</a>{:else}{workflow}{/if}
              <span class="muted">{version ?? "latest version"}</span>
            </dd>
            <dt>Repeats</dt>
            <dd><Repeats timing={schedule} /></dd>
            <dt>On overlap</dt>
            <dd>{OVERLAP_POLICIES[schedule.overlap] ?? schedule.overlap}</dd>
            <dt>Catch-up</dt>
            <dd>
              {catch_up_window
                ? `Missed occurrences up to ${catch_up_window} old`
                : "Only the latest missed occurrence"}
            </dd>
            {#if schedule.jitter}<dt>Jitter</dt>
              <dd>Up to {schedule.jitter}</dd>{/if}
            {#if schedule.fairness_key}<dt>Fairness key</dt>
              <dd>{schedule.fairness_key}</dd>{/if}
            {#if schedule.priority}<dt>Priority</dt>
              <dd>{schedule.priority}</dd>{/if}
            <dt>Changed</dt>
            <dd><Time ms={schedule.updated_at_ms} /> <span class="muted">revision {schedule.revision}</span></dd>
          </dl>
        </Card>
        <Card title="Next times" note={schedule.timezone ?? "UTC"}>
          {#if schedule.paused}
            <Empty title="Nothing is planned">Resume the schedule to continue with its next occurrence.</Empty>
          {:else}
            <div class="card-body stack"><NextTimes preview={schedule} /></div>
          {/if}
        </Card>
      </div>
      <Occurrences {schedule} />
      <Card title="Input"><div class="card-body"><Payload value={input} name="{id}-input" /></div></Card>
    {/snippet}
  </Loaded>
</Page>
