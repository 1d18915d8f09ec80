<!-- @component Edits a schedule, or creates one if none is given. -->
<script lang="ts">
  import { untrack } from "svelte";
  import ActionDialog from "../../components/ActionDialog.svelte";
  import JsonField from "../../components/JsonField.svelte";
  import TextField from "../../components/TextField.svelte";
  import { get, send } from "../../lib/api";
  import { resource } from "../../lib/resource.svelte";
  import type { Schedule } from "../../lib/schemas";
  import { canCall } from "../../lib/session.svelte";
  import { toast } from "../../lib/toast.svelte";
  import { createRequest, timing, toDraft, updateRequest } from "./draft";
  import { OVERLAP_POLICIES } from "./labels";
  import TimingPreview from "./TimingPreview.svelte";

  type Catalog = { workflows?: { name: string; version: string; withdrawn_at_ms?: number }[] };

  const ZONES = ["UTC", ...Intl.supportedValuesOf("timeZone")];
  const PRIORITIES = ["1 (highest)", "2", "3", "4", "5 (lowest)"];

  let { schedule, onsaved, onclose }: { schedule?: Schedule; onsaved: (id: string) => void; onclose: () => void } =
    $props();
  // The page keeps polling, but the edit is based on the revision that the form was filled from.
  const original = untrack(() => schedule);
  const draft = $state(toDraft(original));
  const catalog = resource<Catalog>(async (signal) => (canCall("workflows") ? get("workflows", {}, signal) : {}));
  const workflows = $derived(catalog.data?.workflows?.filter((workflow) => !workflow.withdrawn_at_ms) ?? []);
  const versions = $derived(workflows.filter(({ name }) => name === draft.workflow).map(({ version }) => version));

  async function save() {
    const saved = original
      ? await send<Schedule>("PATCH", `schedules/${encodeURIComponent(draft.id)}`, updateRequest(draft, original))
      : await send<Schedule>("POST", "schedules", createRequest(draft));
    toast("Schedule saved.");
    onsaved(saved.schedule_id);
  }
</script>

<ActionDialog
  title={original ? `Edit ${draft.id}` : "New schedule"}
  confirm={original ? "Save" : "Create schedule"}
  wide
  onconfirm={save}
  {onclose}
>
  <div class="field-grid">
    {#if !original}<TextField label="Schedule id" required bind:value={draft.id} />{/if}
    <TextField label="Workflow" required suggestions={workflows.map(({ name }) => name)} bind:value={draft.workflow} />
    <TextField label="Version" placeholder="Latest" suggestions={versions} bind:value={draft.version} />
  </div>
  <div class="field-grid">
    <label class="field">
      Repeats
      <select bind:value={draft.kind}>
        <option value="cron">By the calendar</option><option value="interval">At a fixed rate</option>
      </select>
    </label>
    {#if draft.kind === "cron"}
      <TextField
        label="Cron expression"
        class="mono"
        required
        hint="Such as 0 2 * * * for 02:00 daily"
        bind:value={draft.cron}
      />
      <TextField label="Time zone" placeholder="UTC" suggestions={ZONES} bind:value={draft.timezone} />
    {:else}
      <TextField label="Interval" required hint="Such as 90s, 15m or 1d" bind:value={draft.interval} />
    {/if}
  </div>
  <TimingPreview timing={timing(draft)} />
  <JsonField label="Input" rows={4} bind:text={draft.input} />
  <label class="field">
    If an earlier execution is still running
    <select bind:value={draft.overlap}>
      {#each Object.entries(OVERLAP_POLICIES) as [value, label] (value)}<option {value}>{label}</option>{/each}
    </select>
  </label>
  <details>
    <summary>More settings</summary>
    <div class="field-grid">
      <TextField
        label="Catch-up window"
        placeholder="Only the latest"
        hint="Missed occurrences up to this age still run."
        bind:value={draft.catchUpWindow}
      />
      <TextField
        label="Jitter"
        placeholder="None"
        hint="The longest random delay, such as 10m."
        bind:value={draft.jitter}
      />
    </div>
    <div class="field-grid">
      <TextField label="Fairness key" placeholder="None" bind:value={draft.fairnessKey} />
      <label class="field">
        Priority
        <select bind:value={draft.priority}>
          <!-- An update can change the priority, but not remove it. -->
          {#if !original?.priority}<option value={0}>Default</option>{/if}
          {#each PRIORITIES as label, index (label)}<option value={index + 1}>{label}</option>{/each}
        </select>
      </label>
    </div>
  </details>
</ActionDialog>

<style>
  details > div {
    margin-top: 12px;
  }
</style>
