<script lang="ts">
  import Empty from "../../components/Empty.svelte";
  import Icon from "../../components/Icon.svelte";
  import Loaded from "../../components/Loaded.svelte";
  import Page from "../../components/Page.svelte";
  import Status from "../../components/Status.svelte";
  import Table from "../../components/Table.svelte";
  import Time from "../../components/Time.svelte";
  import { get } from "../../lib/api";
  import { resource } from "../../lib/resource.svelte";
  import { href, navigate, route, setQuery } from "../../lib/router.svelte";
  import type { Schedule } from "../../lib/schemas";
  import { canCall } from "../../lib/session.svelte";
  import EditDialog from "./EditDialog.svelte";
  import { formatInZone } from "./labels";
  import Repeats from "./Repeats.svelte";

  const workflow = $derived(route.query.get("workflow") || undefined);
  const cursor = $derived(route.query.get("cursor") || undefined);
  const page = resource(
    (signal) => get<{ schedules?: Schedule[]; next_cursor?: string }>("schedules", { workflow, cursor }, signal),
    { intervalMs: 5000 },
  );
  let creating = $state(false);
</script>

<Page title="Schedules">
  {#snippet actions()}
    <input
      aria-label="Filter by workflow"
      placeholder="Filter by workflow"
      value={workflow ?? ""}
      onchange={(event) => setQuery({ workflow: event.currentTarget.value.trim() || undefined, cursor: undefined })}
    />
    {#if canCall("createSchedule")}
      <button class="button primary" onclick={() => (creating = true)}><Icon name="plus" />New schedule</button>
    {/if}
  {/snippet}
  <Loaded resource={page}>
    {#snippet children({ schedules = [], next_cursor })}
      <div class="card">
        {#if schedules.length}
          <Table label="Schedules">
            <thead>
              <tr>
                <th>Schedule</th><th>Status</th><th class="minor">Workflow</th><th class="minor">Repeats</th><th>
                  Next
                </th><th class="minor">Last</th>
              </tr>
            </thead>
            <tbody class="nowrap">
              {#each schedules as schedule (schedule.schedule_id)}
                {const next = $derived(schedule.next_at_ms?.[0])}
                {const last = $derived(schedule.recent?.[0])}
                <tr>
                  <td>
                    <a class="mono" data-row href={href(["schedules", schedule.schedule_id])}>{schedule.schedule_id}</a>
                  </td>
                  <td><Status status={schedule.paused ? "paused" : "active"} /></td>
                  <td class="minor">{schedule.workflow} <span class="muted">{schedule.version}</span></td>
                  <td class="minor"><Repeats timing={schedule} /></td>
                  <td>{next ? formatInZone(next, schedule.timezone) : "–"}</td>
                  <td class="muted minor">
                    {#if last}<Status status={last.outcome} />
                      <Time ms={last.handled_at_ms} relative />{:else}Never{/if}
                  </td>
                </tr>
              {/each}
            </tbody>
          </Table>
        {:else if workflow || cursor || next_cursor}
          <Empty title="No matching schedules on this page">
            The filter takes a workflow's exact name. <a href={href(["schedules"])}>Show all schedules</a>
          </Empty>
        {:else}
          <Empty title="No schedules yet">
            A schedule starts a workflow at the times of a cron expression, or at an interval. Choose “New schedule” to
            create one.
          </Empty>
        {/if}
        {#if cursor || next_cursor}
          <nav class="card-footer row" aria-label="Pages">
            {#if cursor}<a class="button small" href={href(["schedules"], { workflow })}>First page</a>{/if}
            {#if next_cursor}<a class="button small" href={href(["schedules"], { workflow, cursor: next_cursor })}>
                Next page
              </a>{/if}
          </nav>
        {/if}
      </div>
    {/snippet}
  </Loaded>
</Page>

{#if creating}
  <EditDialog onsaved={(id) => navigate(href(["schedules", id]))} onclose={() => (creating = false)} />
{/if}
