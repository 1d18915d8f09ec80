<!-- @component Closes open items of the execution or of a descendant, with a reason. -->
<script lang="ts">
  import ActionDialog from "../../../components/ActionDialog.svelte";
  import Command from "../../../components/Command.svelte";
  import Finding from "../../../components/Finding.svelte";
  import TextField from "../../../components/TextField.svelte";
  import { send } from "../../../lib/api";
  import { formatArguments, orbit } from "../../../lib/cli";
  import { plural } from "../../../lib/format";
  import type { LedgerItem, SettleItemsResponse } from "../../../lib/schemas";
  import { toast } from "../../../lib/toast.svelte";
  import { getRun } from "../run.svelte";

  let { id, items, onclose }: { id: string; items: LedgerItem[]; onclose: () => void } = $props();
  const run = getRun();
  let reason = $state("");
  const flags = $derived([...items.flatMap((item) => ["--item", item.id]), "--reason", reason.trim() || "REASON"]);

  async function onconfirm() {
    const path = `executions/${encodeURIComponent(id)}/settle`;
    const body = { item_ids: items.map((item) => item.id), reason: reason.trim() };
    try {
      const { item_ids } = await send<SettleItemsResponse>("POST", path, body);
      const rest = item_ids.length < items.length ? ` ${items.length - item_ids.length} had already been closed.` : "";
      toast(`Settled ${plural(item_ids.length, "item")} of ${id}.${rest}`);
    } finally {
      void run.effects.refresh();
      void run.source.refresh();
    }
  }
</script>

<ActionDialog title="Settle {plural(items.length, 'item')} of {id}" confirm="Settle" {onconfirm} {onclose}>
  <p>
    Settle an item once you have dealt with it. It is then no longer a problem, and cannot be reopened. Nothing is run
    or undone.
  </p>
  <div class="stack items">
    {#each items as item (item.id)}<Finding status={item.kind} message={item.message} />{/each}
  </div>
  <TextField
    label="Reason (required)"
    required
    pattern=".*\S.*"
    maxlength={1000}
    placeholder="Such as the number of a manual refund"
    bind:value={reason}
  />
  <Command text="{orbit()} settle {formatArguments([id], flags)}" />
</ActionDialog>

<style>
  .items {
    gap: 8px;
    padding: 12px 14px;
    border: 1px solid var(--border);
    border-radius: var(--radius);
    background: var(--surface-2);
  }
</style>
