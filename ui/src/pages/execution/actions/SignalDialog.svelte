<!-- @component Sends a signal by execution id or by correlation key, with a form from its schema. -->
<script lang="ts">
  import { untrack } from "svelte";
  import ActionDialog from "../../../components/ActionDialog.svelte";
  import Command from "../../../components/Command.svelte";
  import TextField from "../../../components/TextField.svelte";
  import SchemaForm from "../../../form/SchemaForm.svelte";
  import { send } from "../../../lib/api";
  import { formatArguments, orbit } from "../../../lib/cli";
  import { formatJson, jsonError, parseJson } from "../../../lib/json";
  import { formatKey, parseKey } from "../../../lib/keys";
  import type { KeyedSignal, Wait } from "../../../lib/schemas";
  import { canCall } from "../../../lib/session.svelte";
  import { toast } from "../../../lib/toast.svelte";
  import { getRun } from "../run.svelte";
  import { keyedSignals, mayReply } from "../steps";
  import CommandPreview from "./CommandPreview.svelte";
  import { perform } from "./perform";
  import ReplyDialog, { type SentSignal } from "./ReplyDialog.svelte";

  let { initial, wait, onclose }: { initial?: string; wait?: Wait; onclose: () => void } = $props();
  const run = getRun();
  // One id for all submissions, so that repeating one after a lost response delivers the signal once.
  const dedupId = `ui-${crypto.getRandomValues(new Uint32Array(4)).join("-")}`;
  const schemas = $derived(run.document.data?.signals);
  let name = $state(untrack(() => initial ?? Object.keys(schemas ?? {}).at(0) ?? ""));
  let text = $state("{}");
  const payload = $derived(text.trim() || "{}");
  const isComplete = $derived(name && !jsonError(payload));
  const argument = $derived(jsonError(payload) ? payload : formatJson(parseJson(payload)));
  const workflow = $derived(run.summary.workflow);
  /** The keys of the run's open waits for the signal. */
  const awaitedKeys = $derived(
    [wait, ...(run.explanation.units ?? []).map((unit) => unit.wait)].flatMap((open) =>
      open?.key && open.signals?.includes(name) ? formatKey(open.key) : [],
    ),
  );
  const isKeyed = $derived(awaitedKeys.length > 0 || keyedSignals(run.document.data).has(name));
  // Only the choice of a signal fills the field. An update of the run must not redirect the signal.
  let keyText = $derived(name && untrack(() => awaitedKeys.at(0) ?? ""));
  const key = $derived(parseKey(keyText));
  let wantsReply = $state(false);
  let awaited = $state.raw<SentSignal>();

  async function sendByKey() {
    const path = `signals/${workflow}/${encodeURIComponent(name)}`;
    const sent = await send<Pick<KeyedSignal, "state" | "execution_id">>("POST", path, parseJson(payload), {
      key,
      dedup_id: dedupId,
    });
    if (sent.state === "kept") toast(`The signal ${name} is kept until a wait takes it`);
    else toast(`Sent the signal ${name} to ${sent.execution_id ?? workflow}`);
  }

  async function sendById() {
    const route = `signals/${encodeURIComponent(name)}`;
    const write = { route, body: parseJson(payload), query: { dedup_id: dedupId } };
    const sent = await perform<Pick<SentSignal, "run" | "seq">>(run, write, `Sent the signal ${name}`);
    if (wantsReply) awaited = { run: sent.run, seq: sent.seq, dedup_id: dedupId };
  }
</script>

{#if awaited}
  <ReplyDialog {name} sent={awaited} {onclose} />
{:else}
  <ActionDialog
    title={isKeyed ? "Send a signal by key" : `Send a signal to ${run.id}`}
    confirm="Send signal"
    disabled={!name}
    onconfirm={isKeyed ? sendByKey : sendById}
    onclose={() => awaited || onclose()}
  >
    <label class="field">
      Signal
      {#if schemas}
        <select bind:value={name} onchange={() => (text = "{}")}>
          {#each Object.keys(schemas) as signal (signal)}<option>{signal}</option>{/each}
        </select>
      {:else}
        <input bind:value={name} />
      {/if}
    </label>
    {#if isKeyed}
      <TextField
        label="Correlation key"
        class="mono"
        required
        suggestions={awaitedKeys}
        hint="The oldest wait for this key gets the signal, in any execution of {workflow}."
        bind:value={keyText}
      />
    {/if}
    {#key name}<SchemaForm label="Payload" schema={schemas?.[name]} bind:text />{/key}
    {#if !isKeyed}
      {#if canCall("waitReply") && mayReply(run.document.data)}
        <label class="row"><input type="checkbox" bind:checked={wantsReply} />Wait for the reply</label>
      {/if}
      <CommandPreview
        request={isComplete ? { action: "signal", signal: name, payload: parseJson(payload) } : undefined}
      />
      <Command text={run.command("signal", wantsReply ? ["--wait", "60s"] : [], [name, argument])} />
    {:else if formatKey(key) === key}
      <!-- Other keys can have control characters, which are not safe to paste into a terminal. -->
      <Command text="{orbit()} signal {formatArguments([workflow, name, argument], [`--key=${key}`])}" />
    {/if}
  </ActionDialog>
{/if}
