<!-- @component The buttons and dialogs that change a webhook. -->
<script lang="ts">
  import ActionDialog from "../../components/ActionDialog.svelte";
  import Command from "../../components/Command.svelte";
  import { send } from "../../lib/api";
  import { orbit } from "../../lib/cli";
  import { href, navigate } from "../../lib/router.svelte";
  import type { Webhook } from "../../lib/schemas";
  import { can, canCall } from "../../lib/session.svelte";
  import { toast } from "../../lib/toast.svelte";
  import EditDialog from "./EditDialog.svelte";
  import RotateDialog from "./RotateDialog.svelte";
  import SecretDialog from "./SecretDialog.svelte";

  let { webhook, onchange }: { webhook: Webhook; onchange: () => void } = $props();
  let open = $state<"edit" | "rotate" | "delete">();
  let saved = $state.raw<Webhook>();
  const { name, settings } = $derived(webhook);
  const onclose = () => (open = undefined);

  function onsaved(response: Webhook) {
    saved = response;
    onchange();
  }

  async function remove() {
    await send("DELETE", `webhooks/${name}`);
    toast("Webhook deleted.");
    navigate(href(["webhooks"]), { replace: true });
  }
</script>

{#if can(settings.signal ? "signal" : "start")}
  {#if canCall("updateWebhook")}<button class="button" onclick={() => (open = "edit")}>Edit</button>{/if}
  {#if canCall("rotateWebhookSecret")}<button class="button" onclick={() => (open = "rotate")}>
      Rotate secret
    </button>{/if}
  {#if canCall("deleteWebhook")}<button class="button danger" onclick={() => (open = "delete")}>Delete</button>{/if}
{/if}

{#if open === "edit"}
  <EditDialog {webhook} {onsaved} {onclose} />
{:else if open === "rotate"}
  <RotateDialog {webhook} {onsaved} {onclose} />
{:else if open === "delete"}
  <ActionDialog title="Delete {name}" confirm="Delete webhook" danger onconfirm={remove} {onclose}>
    <p>Deletes the webhook and its secret, so its URL stops working. This cannot be undone.</p>
    <Command text="{orbit()} webhook delete {name}" />
  </ActionDialog>
{:else if saved?.secret}
  <SecretDialog webhook={saved} onclose={() => (saved = undefined)} />
{/if}
