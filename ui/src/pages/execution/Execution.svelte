<!-- @component The page of one execution. -->
<script lang="ts">
  import { untrack } from "svelte";
  import CopyButton from "../../components/CopyButton.svelte";
  import Empty from "../../components/Empty.svelte";
  import Loaded from "../../components/Loaded.svelte";
  import Banner from "../../components/Banner.svelte";
  import Page from "../../components/Page.svelte";
  import Status from "../../components/Status.svelte";
  import { href } from "../../lib/router.svelte";
  import { can } from "../../lib/session.svelte";
  import ActionBar from "./actions/ActionBar.svelte";
  import Dialogs from "./actions/Dialogs.svelte";
  import Facts from "./Facts.svelte";
  import Headline from "./Headline.svelte";
  import PendingMigration from "./PendingMigration.svelte";
  import { Run, setRun } from "./run.svelte";
  import Views from "./Views.svelte";

  let { id }: { id: string } = $props();
  const run = setRun(new Run(untrack(() => id)));
</script>

<Page title={id} crumbs={can("list") ? [{ label: "Executions", href: href(["executions"]) }] : []}>
  {#snippet badge()}
    <CopyButton text={id} label="Copy execution id" />
    {#if run.source.data}
      {const status = $derived(run.isExpectedFailure ? "expected_failure" : run.summary.status)}
      <Status status={run.missing ? "deleted" : status} />
    {/if}
    {#if run.live.connected}<small class="muted" title="Changes appear as they happen">Live</small>{/if}
  {/snippet}
  {#snippet actions()}
    {#if run.source.data}<ActionBar />{/if}
  {/snippet}

  {#if !run.missing}
    <Loaded resource={run.source}>
      {#if !run.isLatest}
        <Banner tone="neutral">
          <p>
            This is run {run.number} of {run.explanation.latest_run}.
            <a href={href(["executions", id])}>Follow the latest run</a>
          </p>
        </Banner>
      {/if}
    </Loaded>
  {:else if run.source.data}
    <Banner tone="warning">
      This {run.isLatest ? "execution" : "run"} has been deleted, or its retention period has ended. The page shows its last
      known state.
    </Banner>
  {:else}
    <div class="card">
      <Empty title={run.pinned ? `Run ${run.pinned} not found` : "Execution not found"}>
        <p>It does not exist, has been deleted, or its retention period has ended.</p>
        {#if run.pinned}
          <a class="button" href={href(["executions", id])}>Open the latest run</a>
        {:else if can("list")}
          <a class="button" href={href(["executions"], { id_prefix: id })}>Find ids that start with this text</a>
        {/if}
      </Empty>
    </div>
  {/if}

  {#if run.source.data}
    <Headline />
    <PendingMigration />
    <Facts />
    <Views />
    <Dialogs />
  {/if}
</Page>
