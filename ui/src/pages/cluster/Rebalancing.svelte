<!-- @component The cluster's plan: pending changes of members and leaders, and pinned leaderships. -->
<script lang="ts">
  import Banner from "../../components/Banner.svelte";
  import Card from "../../components/Card.svelte";
  import Loaded from "../../components/Loaded.svelte";
  import LongTable from "../../components/LongTable.svelte";
  import { get } from "../../lib/api";
  import { formatCount, formatDuration, plural } from "../../lib/format";
  import { resource } from "../../lib/resource.svelte";
  import type { ClusterPlan } from "../../lib/schemas";
  import { blockers } from "./placement";

  const CHANGES: Record<string, string> = {
    learn: "Add as a learner",
    catch_up: "Send missing log entries",
    vote: "Promote to voter",
    stop_voting: "Demote to learner",
    remove: "Remove from the group",
    lead: "Make leader",
    finish_change: "Finish the membership change",
  };

  let { nodeName }: { nodeName: (id: number) => string } = $props();
  const plan = resource((signal) => get<ClusterPlan>("cluster/plan", {}, signal), { intervalMs: 5000 });
  const group = (shard?: number) => (typeof shard === "number" ? `Shard ${shard}` : "Metadata");
</script>

<Card title="Rebalancing">
  <Loaded resource={plan}>
    {#snippet children({ moves = [], held = [] })}
      {const blocked = $derived(blockers(moves).slice(0, 5))}
      {#if blocked.length}
        <div class="card-body">
          <Banner tone="warning">
            {#each blocked as { reason, groups } (reason)}<p>{plural(groups, "group")} waiting: {reason}</p>{/each}
          </Banner>
        </div>
      {/if}
      {#if moves.length}
        <LongTable label="Pending changes" items={moves} key={(move) => move} first={8}>
          {#snippet head()}<th>Group</th><th>Change</th><th class="minor">Node</th><th>Progress</th><th>
              Waits for
            </th>{/snippet}
          {#snippet cells(move)}
            <td class="nowrap">{group(move.shard)}</td>
            <td>{CHANGES[move.kind] ?? move.kind}</td>
            <td class="minor">{move.nodes?.map(nodeName).join(", ")}</td>
            <td>
              {move.percent === undefined ? "–" : `${move.percent}%`}
              {#if move.entries_missing}<span class="muted">lag {formatCount(move.entries_missing)}</span>{/if}
            </td>
            <td>{move.waits_for ?? "–"}</td>
          {/snippet}
        </LongTable>
      {:else}
        <p class="card-body muted">No changes of members or leaders are pending.</p>
      {/if}
      {#each held as pin (group(pin.shard))}
        <p class="card-footer">
          {group(pin.shard)} is pinned to {nodeName(pin.node)} for another {formatDuration(pin.remaining_ms)}.
        </p>
      {/each}
    {/snippet}
  </Loaded>
</Card>
