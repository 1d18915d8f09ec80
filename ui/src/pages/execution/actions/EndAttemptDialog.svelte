<!-- @component Ends a running attempt, and retries, resolves or fails its unit. -->
<script lang="ts">
  import ActionDialog from "../../../components/ActionDialog.svelte";
  import Banner from "../../../components/Banner.svelte";
  import Command from "../../../components/Command.svelte";
  import JsonField from "../../../components/JsonField.svelte";
  import { jsonError, parseJson } from "../../../lib/json";
  import { getRun } from "../run.svelte";
  import CommandPreview from "./CommandPreview.svelte";
  import { perform } from "./perform";
  import type { RedriveKind } from "./rules";

  let { key, onclose }: { key: string; onclose: () => void } = $props();
  const run = getRun();
  let action = $state<RedriveKind>("retry");
  let text = $state("");
  const output = $derived(action === "resolve" ? text.trim() : "");
  const flags = $derived([
    "--step",
    key,
    "--end-attempt",
    "--action",
    action,
    ...(output ? [`--value=${output}`] : []),
  ]);
  const fields = () => ({ steps: [key], end_attempt: true, output: output ? parseJson(output) : undefined });
  const onconfirm = () =>
    perform(run, { route: "redrive", body: { action, ...fields() } }, `Ended the attempt of ${key}`);
</script>

<ActionDialog title="End the attempt of {key}" confirm="End attempt" danger {onconfirm} {onclose}>
  <Banner tone="warning">
    The outcome will be unknown. The worker is told to stop, but its work may still take effect.
  </Banner>
  <label class="field">
    Afterwards
    <select bind:value={action}>
      <option value="retry">Retry the unit with the same idempotency key</option>
      <option value="resolve">Resolve the unit with an output</option>
      <option value="fail">Fail the unit</option>
    </select>
  </label>
  {#if action === "resolve"}
    <JsonField label="Output" bind:text />
    <small class="muted">Empty means <code>null</code>.</small>
  {/if}
  <CommandPreview
    request={output && jsonError(output) ? undefined : { action: "redrive", redrive_action: action, ...fields() }}
  />
  <Command text={run.command("redrive", flags)} />
</ActionDialog>
