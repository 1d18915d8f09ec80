<!-- @component What the execution and its children have done to the outside world. Open items come first. -->
<script lang="ts">
  import Banner from "../../../components/Banner.svelte";
  import Empty from "../../../components/Empty.svelte";
  import Loaded from "../../../components/Loaded.svelte";
  import Skeleton from "../../../components/Skeleton.svelte";
  import { formatCount, plural } from "../../../lib/format";
  import { getRun } from "../run.svelte";
  import ExecutionLinks from "./ExecutionLinks.svelte";
  import { openItems, runsWithRecords, type ItemAction } from "./ledger";
  import OpenItems from "./OpenItems.svelte";
  import RedeliverDialog from "./RedeliverDialog.svelte";
  import RunRecords from "./RunRecords.svelte";
  import SettleDialog from "./SettleDialog.svelte";

  const PAGE_SIZE = 10;

  const run = getRun();
  const groups = $derived(openItems(run.effects.data?.ledgers ?? []));
  const runs = $derived(runsWithRecords(run.effects.data?.ledgers ?? []));
  let groupLimit = $state(PAGE_SIZE);
  let runLimit = $state(PAGE_SIZE);
  // A dialog keeps the items that it was opened for, so an item that arises later is never settled unseen.
  let action = $state.raw<ItemAction>();
  const onclose = () => (action = undefined);
</script>

<Loaded resource={run.effects}>
  {#snippet children(data)}
    {#if !data || data.openOnly}
      <Skeleton />
    {:else}
      {const unavailable = $derived(data.unavailable_execution_ids)}
      {#if data.truncated}
        <Banner tone="warning">
          <strong>Older runs or further children are not shown.</strong> Open a child to see its effects.
        </Banner>
      {/if}
      {#if unavailable.length > 0}
        <Banner tone="warning">
          <strong>Some children are not shown:</strong>
          <ExecutionLinks ids={unavailable} />
          <p>They were deleted, have not started, could not be reached, or are outside your scope.</p>
        </Banner>
      {/if}
      {#each groups.slice(0, groupLimit) as group (group.id)}
        <OpenItems {group} onaction={(chosen) => (action = chosen)} />
      {/each}
      {#if groups.length > groupLimit}
        <button class="button" onclick={() => (groupLimit += PAGE_SIZE)}>
          Show more open items ({plural(groups.length - groupLimit, "execution")} left)
        </button>
      {/if}
      {#each runs.slice(0, runLimit) as ledger (`${ledger.run} ${ledger.execution_id}`)}<RunRecords {ledger} />{/each}
      {#if runs.length > runLimit}
        <button class="button" onclick={() => (runLimit += PAGE_SIZE)}>
          Show more runs ({formatCount(runs.length - runLimit)} left)
        </button>
      {/if}
      {#if !groups.length && !runs.length}
        <div class="card">
          <Empty title="No effects">Tasks, children and signals appear here, with what became of each.</Empty>
        </div>
      {/if}
    {/if}
  {/snippet}
</Loaded>

{#if action?.kind === "settle"}
  <SettleDialog id={action.id} items={action.items} {onclose} />
{:else if action}
  <RedeliverDialog id={action.id} item={action.items[0]} {onclose} />
{/if}
