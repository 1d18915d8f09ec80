<!-- @component The changes of executions since the page was opened, newest first. -->
<script lang="ts">
  import { untrack } from "svelte";
  import Banner from "../../components/Banner.svelte";
  import Empty from "../../components/Empty.svelte";
  import Loaded from "../../components/Loaded.svelte";
  import Page from "../../components/Page.svelte";
  import PartialReport from "../../components/PartialReport.svelte";
  import Status from "../../components/Status.svelte";
  import Table from "../../components/Table.svelte";
  import Time from "../../components/Time.svelte";
  import { resource, type Resource } from "../../lib/resource.svelte";
  import { route, setQuery } from "../../lib/router.svelte";
  import { statusStyle } from "../../lib/status";
  import ExecutionLink from "../executions/ExecutionLink.svelte";
  import { STATUSES } from "../executions/filter";
  import { loadWorkflows } from "../workflows/load";
  import { advance, describeChange, MAX_ROWS, type Feed } from "./feed";

  const POLL_MS = 1000;
  const CATCH_UP_MS = 100;

  const workflow = $derived(route.query.get("workflow") || undefined);
  const status = $derived(route.query.get("status")?.toUpperCase() || undefined);
  let paused = $state(false);
  let restarts = $state(0);

  const workflows = resource(loadWorkflows);
  const feed: Resource<Feed & { key: string }> = resource(
    async () => {
      const key = JSON.stringify([workflow, status, restarts]);
      const earlier = untrack(() => (feed.data?.key === key ? feed.data : undefined));
      return { ...(await advance(earlier, { workflows: workflow && [workflow], statuses: status && [status] })), key };
    },
    { intervalMs: () => (paused || feed.error ? undefined : feed.data?.has_more ? CATCH_UP_MS : POLL_MS) },
  );
</script>

{#snippet choice(label: string, value: string | undefined, options: Iterable<string>, empty: string)}
  {const name = $derived(label.toLowerCase())}
  <select
    aria-label={label}
    value={value ?? ""}
    onchange={(event) => setQuery({ [name]: event.currentTarget.value || undefined })}
  >
    <option value="">{empty}</option>
    {#each new Set([...options, value ?? ""].filter(Boolean)) as option (option)}
      <option value={option}>{name === "status" ? statusStyle(option).label : option}</option>
    {/each}
  </select>
{/snippet}

<Page title="Changes" subtitle="The latest {MAX_ROWS} changes since you opened this page or changed a filter.">
  {#snippet badge()}
    <small class="muted" role="status">
      {#if paused}Paused{:else if feed.data && !feed.error}{feed.data.has_more ? "Catching up…" : "Live"}{/if}
    </small>
  {/snippet}
  {#snippet actions()}
    {#if feed.data?.has_more}<button class="button" onclick={() => restarts++}>Skip to now</button>{/if}
    {@render choice("Workflow", workflow, workflows.data?.keys() ?? [], "All workflows")}
    {@render choice("Status", status, [...STATUSES, "CONTINUED"], "All changes")}
    <button class="button" onclick={() => (paused = !paused)}>{paused ? "Resume" : "Pause"} updates</button>
  {/snippet}
  <Loaded resource={feed}>
    {#snippet children({ changes, unavailable_shards, hasGap })}
      <PartialReport shards={unavailable_shards}>The changes from there follow later.</PartialReport>
      {#if hasGap}<Banner tone="warning">
          Some changes are missing, because they expired or the cluster was restored.
        </Banner>{/if}
      <div class="card">
        {#if changes.length > 0}
          <Table label="Changes">
            <thead>
              <tr><th class="minor">Time</th><th>Execution</th><th class="minor">Workflow</th><th>Change</th></tr>
            </thead>
            <tbody>
              {#each changes as change (change.id)}
                {const { details, ...badge } = $derived(describeChange(change))}
                <tr>
                  <td class="minor muted"><Time ms={change.time_ms} /></td>
                  <td>
                    <ExecutionLink id={change.execution_id} row />
                    {#if change.run > 1}<small class="muted">run {change.run}</small>{/if}
                  </td>
                  <td class="minor">{change.workflow} <span class="muted">{change.version}</span></td>
                  <td><Status {...badge} /> {details}</td>
                </tr>
              {/each}
            </tbody>
          </Table>
        {:else}
          <Empty title="No changes yet">They appear here when an execution starts, ends or needs an operator.</Empty>
        {/if}
      </div>
    {/snippet}
  </Loaded>
</Page>
