<script lang="ts">
  import { actionOn, executionCount } from "../../bulk/actions";
  import ActionDialog from "../../components/ActionDialog.svelte";
  import CopyButton from "../../components/CopyButton.svelte";
  import Loaded from "../../components/Loaded.svelte";
  import Banner from "../../components/Banner.svelte";
  import Message from "../../components/Message.svelte";
  import Page from "../../components/Page.svelte";
  import Table from "../../components/Table.svelte";
  import Time from "../../components/Time.svelte";
  import { get, send } from "../../lib/api";
  import { formatCount, formatDuration } from "../../lib/format";
  import { resource, type Resource } from "../../lib/resource.svelte";
  import { href } from "../../lib/router.svelte";
  import type { BatchMessage } from "../../lib/schemas";
  import { canCall } from "../../lib/session.svelte";
  import ExecutionLink from "../executions/ExecutionLink.svelte";
  import BatchProgress from "./BatchProgress.svelte";
  import BatchStatus from "./BatchStatus.svelte";

  let { id }: { id: string } = $props();

  const path = $derived(`batches/${encodeURIComponent(id)}`);
  const batch: Resource<BatchMessage> = resource((signal) => get(path, {}, signal), {
    intervalMs: () => (running ? 1000 : undefined),
  });
  const running = $derived(batch.data?.status === "RUNNING");
  const title = $derived(
    batch.data ? actionOn(batch.data.action, executionCount(batch.data.total, batch.data.at_least)) : "Batch",
  );
  let stopping = $state(false);

  async function stop() {
    await send("POST", `${path}/stop`);
    await batch.refresh();
  }
</script>

<Page {title} crumbs={[{ label: "Batches", href: href(["batches"]) }]}>
  {#snippet badge()}{#if batch.data}<BatchStatus batch={batch.data} />{/if}{/snippet}
  {#snippet actions()}
    {#if running && canCall("stopBatch")}<button class="button danger" onclick={() => (stopping = true)}>
        Stop…
      </button>{/if}
  {/snippet}
  <Loaded resource={batch}>
    {#snippet children(data)}
      {const errors = $derived(data.errors ?? [])}
      <Banner tone={running ? "info" : data.failed || data.stopped || data.skipped ? "warning" : "ok"}>
        <p>
          {#if running}
            The batch runs in the cluster, and continues if you leave this page.
          {:else}
            {#if data.stopped}The batch was stopped.{/if}
            {#if data.failed && !data.done}
              The action failed for {executionCount(data.failed)}.
            {:else}
              The action was applied to {executionCount(data.done)}{data.failed
                ? `, and failed for ${formatCount(data.failed)}`
                : ""}.
            {/if}
            {#if data.skipped}It skipped {executionCount(data.skipped)}.{/if}
            {#if data.action === "redrive" && data.done}A step fails again if its cause remains.{/if}
            <a href={href([])}>See what still needs an operator</a>
          {/if}
        </p>
      </Banner>
      <div class="card card-body stack">
        <BatchProgress batch={data} />
        <dl class="facts">
          {#if data.version}<dt>Target version</dt>
            <dd>{data.version}</dd>{/if}
          {#if data.skipped}<dt>Skipped</dt>
            <dd>
              {executionCount(data.skipped)} that no longer matched{data.needed_consent ? ", or needed consent" : ""}
            </dd>{/if}
          {#if data.needed_consent}<dt>Needed consent</dt>
            <dd>{executionCount(data.needed_consent)}</dd>{/if}
          <dt>Reason</dt>
          <dd>{data.note || "–"}</dd>
          <dt>Started</dt>
          <dd><Time ms={data.created_at_ms} /></dd>
          {#if data.finished_at_ms}<dt>Finished</dt>
            <dd>
              <Time ms={data.finished_at_ms} />, after {formatDuration(data.finished_at_ms - data.created_at_ms)}
            </dd>{/if}
          <dt>Batch id</dt>
          <dd><code>{id}</code> <CopyButton text={id} label="Copy batch id" /></dd>
        </dl>
      </div>
      {#if data.warned}
        <Banner tone="warning">
          <p>There are warnings about {executionCount(data.warned)}.</p>
          {#each data.warnings ?? [] as text, index (index)}<p><Message {text} /></p>{/each}
        </Banner>
      {/if}
      {#if errors.length > 0}
        <section class="card">
          <div class="card-header">
            <h2>Failures</h2>
            {#if data.failed > errors.length}<span class="muted">
                The first {errors.length} of {formatCount(data.failed)}
              </span>{/if}
          </div>
          <Table label="Failures">
            <thead><tr><th class="id">Execution</th><th class="minor">Code</th><th>Message</th></tr></thead>
            <tbody>
              {#each errors as error, index (index)}
                <tr>
                  <td><ExecutionLink id={error.execution_id} row /></td><td class="minor mono">{error.code}</td><td
                    class="sentence"
                  >
                    <Message text={error.message} />
                  </td>
                </tr>
              {/each}
            </tbody>
          </Table>
        </section>
      {/if}
    {/snippet}
  </Loaded>
</Page>

{#if stopping}
  <ActionDialog title="Stop this batch" confirm="Stop batch" danger onconfirm={stop} onclose={() => (stopping = false)}>
    <p>The remaining executions stay as they are. Actions that were already applied are not reverted.</p>
  </ActionDialog>
{/if}

<style>
  .id {
    min-width: min(12rem, 30vw);
  }
</style>
