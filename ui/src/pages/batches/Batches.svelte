<script lang="ts">
  import { actionOn, executionCount } from "../../bulk/actions";
  import Empty from "../../components/Empty.svelte";
  import Loaded from "../../components/Loaded.svelte";
  import Page from "../../components/Page.svelte";
  import PartialReport from "../../components/PartialReport.svelte";
  import Table from "../../components/Table.svelte";
  import Time from "../../components/Time.svelte";
  import { get } from "../../lib/api";
  import { resource } from "../../lib/resource.svelte";
  import { href, route } from "../../lib/router.svelte";
  import type { ListBatchesResponse } from "../../lib/schemas";
  import Pager from "../executions/Pager.svelte";
  import BatchProgress from "./BatchProgress.svelte";
  import BatchStatus from "./BatchStatus.svelte";

  const cursor = $derived(route.query.get("cursor") ?? undefined);
  const page = resource((signal) => get<ListBatchesResponse>("batches", { cursor, partial: true }, signal), {
    intervalMs: 3000,
  });
</script>

<Page title="Batches" subtitle="Bulk actions on executions, newest first.">
  <PartialReport shards={page.data?.unavailable_shards}>Batches that are stored there are missing.</PartialReport>
  <div class="card">
    <Loaded resource={page}>
      {#snippet children({ batches = [], next_cursor, unavailable_shards })}
        {#if batches.length > 0}
          <Table label="Batches">
            <thead>
              <tr>
                <th>Action</th><th>Status</th><th class="minor">Reason</th><th>Progress</th><th class="minor">
                  Started
                </th>
              </tr>
            </thead>
            <tbody>
              {#each batches as batch (batch.batch_id)}
                <tr>
                  <th scope="row">
                    <a href={href(["batches", batch.batch_id])} data-row>
                      {actionOn(batch.action, executionCount(batch.total, batch.at_least))}
                      {#if batch.version}to {batch.version}{/if}
                    </a>
                  </th>
                  <td><BatchStatus {batch} /></td>
                  <td class="minor note" title={batch.note}>{batch.note || "–"}</td>
                  <td><BatchProgress {batch} /></td>
                  <td class="minor"><Time ms={batch.created_at_ms} relative /></td>
                </tr>
              {/each}
            </tbody>
          </Table>
        {:else if unavailable_shards?.length}
          <Empty title="No batches on the available shards" />
        {:else}
          <Empty title={cursor || next_cursor ? "No batches on this page" : "No batches yet"}>
            <p>To start one, filter or select <a href={href(["executions"])}>executions</a> and choose an action.</p>
          </Empty>
        {/if}
      {/snippet}
    </Loaded>
    <Pager next={page.data?.next_cursor} loading={page.loading} />
  </div>
</Page>

<style>
  .note {
    max-width: 20rem;
    overflow: hidden;
    text-overflow: ellipsis;
    white-space: nowrap;
  }
</style>
