<script lang="ts">
  import Command from "../../components/Command.svelte";
  import Empty from "../../components/Empty.svelte";
  import Loaded from "../../components/Loaded.svelte";
  import Page from "../../components/Page.svelte";
  import { orbit } from "../../lib/cli";
  import { resource } from "../../lib/resource.svelte";
  import { route, setQuery } from "../../lib/router.svelte";
  import { can, canCall } from "../../lib/session.svelte";
  import { latest, loadWorkflows } from "./load";
  import Usage from "./Usage.svelte";
  import WorkflowTable from "./WorkflowTable.svelte";

  const workflows = resource(loadWorkflows, { intervalMs: 10_000 });
  const search = $derived(route.query.get("search") ?? "");
  const rows = $derived(
    [...(workflows.data?.values() ?? [])].map(latest).filter(({ name }) => name.includes(search.trim().toLowerCase())),
  );
</script>

<Page title="Workflows" subtitle="Deployed workflows, with the retained executions of all their versions.">
  {#snippet actions()}
    <input
      type="search"
      aria-label="Filter by name"
      placeholder="Filter by name"
      value={search}
      oninput={(event) => setQuery({ search: event.currentTarget.value || undefined }, { replace: true })}
    />
  {/snippet}
  <div class="card">
    <Loaded resource={workflows}>
      {#snippet children({ size })}
        {#if rows.length > 0}
          <WorkflowTable {rows} />
        {:else if size > 0}
          <Empty title="No workflows match">Try a shorter part of the name.</Empty>
        {:else if !can("list")}
          <Empty title="You may not list workflows">
            <p>Ask an administrator for the <code>list</code> action.</p>
          </Empty>
        {:else}
          <Empty title="No workflows yet">
            <p>Deploy a workflow document, and it appears here.</p>
            <Command text="{orbit()} deploy workflow.yaml" />
          </Empty>
        {/if}
      {/snippet}
    </Loaded>
  </div>
  {#if rows.length > 0 && canCall("getUsage")}<Usage />{/if}
</Page>
