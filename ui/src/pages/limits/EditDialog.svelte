<!-- @component Edits a limit, or creates one if none is given. -->
<script lang="ts">
  import { untrack } from "svelte";
  import ActionDialog from "../../components/ActionDialog.svelte";
  import DryRun from "../../components/DryRun.svelte";
  import Finding from "../../components/Finding.svelte";
  import TextField from "../../components/TextField.svelte";
  import { send } from "../../lib/api";
  import { watchDryRun } from "../../lib/dryRun.svelte";
  import type { Limit } from "../../lib/schemas";
  import { can } from "../../lib/session.svelte";
  import { toast } from "../../lib/toast.svelte";
  import { isDebounce, toDraft, toSettings } from "./draft";
  import { formatCapacity, WHEN_FULL } from "./labels";
  import OverrideFields from "./OverrideFields.svelte";

  type SetResponse = { limit: Omit<Limit, "usage">; warnings?: string[] };

  let { limit, onsaved, onclose }: { limit?: Limit; onsaved: (name: string) => void; onclose: () => void } = $props();
  // The page keeps polling, but the edit is based on the revision that the form was filled from.
  const original = untrack(() => limit);
  let name = $state(original?.name ?? "");
  const draft = $state(toDraft(original?.settings));
  const hasBound = $derived(isDebounce(draft) ? draft.quietPeriod : draft.concurrency || draft.rate);
  const preview = watchDryRun(
    () => (name.trim() && draft.target && hasBound ? { name, draft } : undefined),
    () => put({ dry_run: true }),
  );

  function put(options: { dry_run?: boolean } = {}): Promise<SetResponse> {
    // Names such as `..` would not reach the route.
    if (!/^[a-z\d]/i.test(name.trim())) throw new Error("The name must begin with a letter or digit.");
    const body = { ...toSettings(draft), revision: original?.revision ?? 0, ...options };
    return send("PUT", `limits/${encodeURIComponent(name.trim())}`, body);
  }

  async function save() {
    const saved = await put();
    toast(saved.warnings?.length ? `Limit saved. Warning: ${saved.warnings.join("; ")}` : "Limit saved.");
    onsaved(saved.limit.name);
  }
</script>

<ActionDialog
  title={original ? `Edit ${name}` : "New limit"}
  confirm={original ? "Save" : "Create limit"}
  wide
  onconfirm={save}
  {onclose}
>
  <div class="field-grid">
    {#if !original}<TextField label="Name" required bind:value={name} />{/if}
    <label class="field">
      Applies to
      <select bind:value={draft.kind}>
        <option value="task">Tasks</option><option value="workflow">Executions of a workflow</option>
      </select>
    </label>
    {#if draft.kind === "task"}
      <TextField label="Task" required hint="A name, or a prefix such as mail.*" bind:value={draft.target} />
    {:else}
      <TextField label="Workflow" required hint="A name, or a prefix such as sync-*" bind:value={draft.target} />
    {/if}
  </div>
  <div class="field-grid">
    <TextField
      label="Concurrency"
      inputmode="numeric"
      placeholder="Unlimited"
      hint="0 blocks all new work."
      bind:value={draft.concurrency}
    />
    <TextField label="Rate" placeholder="Unlimited" hint="Such as 50/s, 1/min or 100/15m" bind:value={draft.rate} />
    <TextField
      label="Burst"
      inputmode="numeric"
      placeholder="1"
      hint="Starts that the rate allows at once"
      bind:value={draft.burst}
    />
  </div>
  <div class="field-grid">
    <TextField
      label="Key expression"
      class="mono"
      placeholder="None"
      hint="Such as input.customer. Each value is limited separately."
      bind:value={draft.key}
    />
    {#if draft.kind === "workflow"}
      <label class="field">
        When full
        <select bind:value={draft.whenFull}>
          {#each Object.entries(WHEN_FULL) as [value, label] (value)}<option {value}>{label}</option>{/each}
        </select>
      </label>
    {/if}
  </div>
  {#if draft.kind === "workflow"}
    <div class="field-grid">
      {#if isDebounce(draft)}
        <TextField
          label="Quiet period"
          required
          hint="Time without a newer execution, such as 30s"
          bind:value={draft.quietPeriod}
        />
        <TextField
          label="Maximum delay"
          placeholder="Unlimited"
          hint="How long newer ones can postpone a start"
          bind:value={draft.maxDelay}
        />
      {/if}
      <TextField
        label="Queue timeout"
        placeholder="None"
        hint="Cancels an execution that has waited this long, such as 1h"
        bind:value={draft.queueTimeout}
      />
    </div>
  {/if}
  {#if draft.kind === "workflow" && draft.key}
    <label class="row">
      <input type="checkbox" bind:checked={draft.keyPerRun} />Evaluate the expression again after each continue-as-new
    </label>
  {/if}
  {#if draft.kind === "task"}
    <label class="row"><input type="checkbox" bind:checked={draft.fair} />Waiters take turns by fairness key</label>
    <TextField
      label="Within"
      placeholder="All workflows"
      hint="A name, or a prefix such as billing-*"
      bind:value={draft.within}
    />
  {/if}
  {#if can("administer")}
    <label class="row"><input type="checkbox" bind:checked={draft.locked} />Only admins may change it</label>
  {/if}
  {#if draft.key || draft.overrides.length}<OverrideFields bind:rows={draft.overrides} />{/if}
  <DryRun result={preview} hint="A limit needs a name, a task or workflow, and a concurrency, rate or quiet period.">
    {#snippet children({ limit: { settings }, warnings = [] })}
      <p>
        Allows {formatCapacity(settings)}
        {settings.key ? "per key" : "overall"}, also for work that is already queued.
      </p>
      {#each warnings as message, index (index)}<Finding status="warning" {message} />{/each}
    {/snippet}
  </DryRun>
</ActionDialog>
