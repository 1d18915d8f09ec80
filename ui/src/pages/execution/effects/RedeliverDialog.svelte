<!-- @component Delivers a dropped signal again, to the execution or to a descendant. -->
<script lang="ts">
  import ActionDialog from "../../../components/ActionDialog.svelte";
  import Command from "../../../components/Command.svelte";
  import Finding from "../../../components/Finding.svelte";
  import { send } from "../../../lib/api";
  import { formatArguments, orbit } from "../../../lib/cli";
  import type { LedgerItem } from "../../../lib/schemas";
  import { toast } from "../../../lib/toast.svelte";
  import { getRun } from "../run.svelte";

  let { id, item, onclose }: { id: string; item: LedgerItem; onclose: () => void } = $props();
  const run = getRun();

  async function onconfirm() {
    try {
      await send("POST", `executions/${encodeURIComponent(id)}/redrive`, { item_id: item.id });
      toast(`Delivered the signal to ${id} again.`);
    } finally {
      void run.effects.refresh();
      void run.source.refresh();
    }
  }
</script>

<ActionDialog title="Deliver a signal to {id} again" confirm="Deliver again" {onconfirm} {onclose}>
  <Finding status={item.kind} message={item.message} />
  <p>
    The current run receives the signal with its original payload, and its work keeps its idempotency keys. This is
    refused if its handler has compensated anything.
  </p>
  <Command text="{orbit()} redrive {formatArguments([id], ['--item', item.id])}" />
</ActionDialog>
