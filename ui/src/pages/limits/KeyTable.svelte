<!-- @component The busiest keys of a limit, or the selected one, with a field to look one up. -->
<script lang="ts">
  import Card from "../../components/Card.svelte";
  import Empty from "../../components/Empty.svelte";
  import KeyLookup from "../../components/KeyLookup.svelte";
  import Table from "../../components/Table.svelte";
  import { formatCount } from "../../lib/format";
  import { href } from "../../lib/router.svelte";
  import { seesPayloads } from "../../lib/session.svelte";
  import type { Limit, LimitKey } from "../../lib/schemas";
  import { can } from "../../lib/session.svelte";
  import HolderLinks from "./HolderLinks.svelte";
  import KeyLink from "./KeyLink.svelte";
  import { formatCapacity } from "./labels";

  const KEY_BYTES_MAX = 256;

  let { limit, keys, sampled, selected }: { limit: Limit; keys: LimitKey[]; sampled?: boolean; selected?: string } =
    $props();
</script>

<Card title="Keys">
  {#snippet actions()}
    <KeyLookup {selected} maxBytes={KEY_BYTES_MAX} />
    {#if selected !== undefined}<a class="button" href={href(["limits", limit.name])}>All keys</a>{/if}
  {/snippet}
  {#if selected === undefined && !can("list")}
    <Empty title="Keys are hidden">Listing them needs the <code>list</code> action. You can look up a key.</Empty>
  {:else if keys.length}
    <Table label="Keys">
      <thead>
        <tr>
          <th>Key</th><th>Allows</th><th>Held by</th><th class="number">Holders</th><th class="number">Waiters</th>
        </tr>
      </thead>
      <tbody>
        {#each keys as usage, index (seesPayloads() ? usage.key : index)}
          <tr>
            <td><KeyLink name={limit.name} key={usage.key} row /></td>
            <td class="nowrap">{formatCapacity({ ...usage, quiet_period: limit.settings.quiet_period })}</td>
            <td class="nowrap">
              {#if usage.held}<HolderLinks {usage} first={1} />{:else}–{/if}
            </td>
            <td class="number">{formatCount(usage.held)}</td>
            <td class="number">{formatCount(usage.waiting)}</td>
          </tr>
        {/each}
      </tbody>
    </Table>
    {#if selected === undefined && limit.usage.keys > keys.length}
      <p class="card-footer muted">
        <small>
          {keys.length} of {formatCount(limit.usage.keys)} keys: those with the most waiters{sampled
            ? " in a sample"
            : ""}.
        </small>
      </p>
    {/if}
  {:else}
    <Empty title="No key is in use">A key appears here while it has holders or waiters.</Empty>
  {/if}
</Card>
