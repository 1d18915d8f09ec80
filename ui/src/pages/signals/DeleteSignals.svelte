<!-- @component Deletes the undelivered signals of a key. -->
<script lang="ts">
  import ActionDialog from "../../components/ActionDialog.svelte";
  import { send } from "../../lib/api";
  import { plural } from "../../lib/format";
  import type { DeleteKeyedSignalsResponse } from "../../lib/schemas";
  import { toast } from "../../lib/toast.svelte";

  let { workflow, key, onchange }: { workflow: string; key: string; onchange: () => unknown } = $props();
  let open = $state(false);

  async function onconfirm() {
    const path = `signals/${encodeURIComponent(workflow)}`;
    const { deleted, delivering_to } = await send<DeleteKeyedSignalsResponse>("DELETE", path, undefined, { key });
    const kept = delivering_to ? ` One is being delivered to ${delivering_to}, and was kept.` : "";
    toast(`Deleted ${plural(deleted, "signal")}.${kept}`);
    onchange();
  }
</script>

<button class="button" onclick={() => (open = true)}>Delete undelivered</button>
{#if open}
  <ActionDialog title="Delete undelivered signals" confirm="Delete" danger {onconfirm} onclose={() => (open = false)}>
    <p>The signals of this key lose their payloads, and no wait gets them. This cannot be undone.</p>
  </ActionDialog>
{/if}
