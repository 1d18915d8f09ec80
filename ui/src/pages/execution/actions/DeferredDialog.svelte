<!-- @component Completes or fails a deferred task. Its completion token is the only credential. -->
<script lang="ts">
  import ActionDialog from "../../../components/ActionDialog.svelte";
  import JsonField from "../../../components/JsonField.svelte";
  import TextField from "../../../components/TextField.svelte";
  import { send } from "../../../lib/api";
  import { parseJson } from "../../../lib/json";
  import { toast } from "../../../lib/toast.svelte";
  import type { DeferredKind } from "./rules";

  const REFUSALS: Record<string, string> = {
    "already used": "The token was already used for another result.",
    "too late": "The attempt of this token has already ended.",
  };

  let { kind, onclose }: { kind: DeferredKind; onclose: () => void } = $props();
  const fails = $derived(kind === "fail_task");
  const verb = $derived(fails ? "Fail" : "Complete");
  let token = $state("");
  let output = $state("");
  const failure = $state({ error_code: "", error_message: "", retryable: true, unknown: false });

  async function onconfirm() {
    const path = `callbacks/${encodeURIComponent(token.trim())}/${fails ? "fail" : "complete"}`;
    const body = fails ? failure : parseJson(output.trim() || "null");
    const { accepted, reason = "" } = await send<{ accepted?: boolean; reason?: string }>("POST", path, body);
    if (reason || !accepted)
      throw new Error(REFUSALS[reason] ?? `The output is invalid, so the attempt has failed with ${reason}.`);
    toast(fails ? "Failed the attempt" : "Completed the task");
  }
</script>

<ActionDialog
  title="{verb} a deferred task"
  confirm="{verb} task"
  danger={fails}
  disabled={!token.trim()}
  {onconfirm}
  {onclose}
>
  <TextField
    label="Completion token"
    class="mono"
    required
    hint="The handler gave it to the outside system. The token alone selects the task."
    bind:value={token}
  />
  {#if fails}
    <TextField label="Error code" class="mono" required bind:value={failure.error_code} />
    <TextField label="Error message" bind:value={failure.error_message} />
    <label class="row"><input type="checkbox" bind:checked={failure.retryable} />Another attempt might succeed</label>
    <label class="row"><input type="checkbox" bind:checked={failure.unknown} />The work may have taken effect</label>
  {:else}
    <JsonField label="Output" bind:text={output} />
    <p class="muted">Empty means <code>null</code>. An output that does not fit the task's schema fails the attempt.</p>
  {/if}
</ActionDialog>
