<!-- @component The buttons and dialogs that change a limit. -->
<script lang="ts">
  import ActionDialog from "../../components/ActionDialog.svelte";
  import Command from "../../components/Command.svelte";
  import { send } from "../../lib/api";
  import { orbit } from "../../lib/cli";
  import { plural } from "../../lib/format";
  import { href, navigate } from "../../lib/router.svelte";
  import type { Limit } from "../../lib/schemas";
  import { can, canCall } from "../../lib/session.svelte";
  import { toast } from "../../lib/toast.svelte";
  import EditDialog from "./EditDialog.svelte";

  let { limit, onchange }: { limit: Limit; onchange: () => void } = $props();
  let open = $state<"edit" | "delete">();
  const { name, settings, usage } = $derived(limit);
  const onclose = () => (open = undefined);

  async function remove() {
    await send("DELETE", `limits/${name}`);
    toast("Limit deleted.");
    navigate(href(["limits"]), { replace: true });
  }
</script>

{#if !settings.locked || can("administer")}
  {#if canCall("setLimit")}<button class="button" onclick={() => (open = "edit")}>Edit</button>{/if}
  {#if canCall("deleteLimit")}<button class="button danger" onclick={() => (open = "delete")}>Delete</button>{/if}
{/if}

{#if open === "edit"}
  <EditDialog {limit} onsaved={onchange} {onclose} />
{:else if open === "delete"}
  <ActionDialog title="Delete {name}" confirm="Delete limit" danger onconfirm={remove} {onclose}>
    <p>
      Deletes the limit. This cannot be undone.
      {#if usage.waiting}
        <strong>{plural(usage.waiting, settings.task ? "waiting task" : "waiting execution")}</strong>
        will continue at once.
      {/if}
    </p>
    <Command text="{orbit()} limit delete {name}" />
  </ActionDialog>
{/if}
