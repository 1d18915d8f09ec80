<!-- @component Sets the number of replicas per shard. A lower number needs a second confirmation. -->
<script lang="ts">
  import { untrack } from "svelte";
  import ActionDialog from "../../components/ActionDialog.svelte";
  import Banner from "../../components/Banner.svelte";
  import { send } from "../../lib/api";
  import { plural } from "../../lib/format";
  import type { ClusterPlacement } from "../../lib/schemas";
  import { toast } from "../../lib/toast.svelte";

  const CHOICES = [
    [1, "A stopped node stops its shards, and a lost disk loses their data."],
    [3, "A shard survives one failed node."],
    [5, "A shard survives two failed nodes."],
  ] as const;

  let { placement, onchange, onclose }: { placement: ClusterPlacement; onchange: () => void; onclose: () => void } =
    $props();
  // While every node stores every shard, a shard has three voters.
  const current = $derived(placement.replicas ?? 3);
  let replicas = $state(untrack(() => current));
  let confirmed = $state(false);
  const fewer = $derived(replicas < current);

  async function save() {
    await send("PUT", "cluster/replicas", { replicas, allow_fewer: confirmed });
    toast("Replicas changed. They move in the background.");
    onchange();
  }
</script>

<ActionDialog
  title="Replicas per shard"
  confirm="Change replicas"
  danger={fewer}
  disabled={replicas === placement.replicas || (fewer && !confirmed)}
  onconfirm={save}
  {onclose}
>
  {#each CHOICES as [count, effect] (count)}
    <label>
      <input type="radio" name="replicas" value={count} bind:group={replicas} onchange={() => (confirmed = false)} />
      <strong>{plural(count, "replica")}</strong> <span class="muted">{effect}</span>
    </label>
  {/each}
  {#if replicas > placement.nodes.length}
    <Banner>The cluster has {plural(placement.nodes.length, "node")}. Further replicas are added as nodes join.</Banner>
  {:else if !placement.replicas}
    <Banner>All other copies are deleted. The cluster cannot return to storing every shard on every node.</Banner>
  {/if}
  {#if fewer}
    <label><input type="checkbox" bind:checked={confirmed} /> Delete replicas, and tolerate fewer failures.</label>
  {/if}
</ActionDialog>
