<!-- @component Withdraws a version, or reinstates a withdrawn one. -->
<script lang="ts">
  import { untrack } from "svelte";
  import ActionDialog from "../../components/ActionDialog.svelte";
  import Banner from "../../components/Banner.svelte";
  import Command from "../../components/Command.svelte";
  import { get, send } from "../../lib/api";
  import { orbit } from "../../lib/cli";
  import { resource } from "../../lib/resource.svelte";
  import type { ListPinsResponse, WorkflowSummary } from "../../lib/schemas";
  import { toast } from "../../lib/toast.svelte";
  import { latest } from "./load";

  interface Props {
    summary: WorkflowSummary;
    versions: WorkflowSummary[];
    onchanged: () => Promise<void>;
    onclose: () => void;
  }

  let { summary, versions, onchanged, onclose }: Props = $props();
  const { name, version, withdrawn_at_ms } = untrack(() => summary);
  const [verb, outcome] = withdrawn_at_ms ? ["Reinstate", "Reinstated"] : ["Withdraw", "Withdrew"];
  const change = { withdrawn_at_ms: withdrawn_at_ms ? undefined : Date.now() };
  const next = $derived(latest(versions.map((row) => (row.version === version ? { ...row, ...change } : row))));
  const pins = resource((signal) => get<ListPinsResponse>("pins", { child: name }, signal));
  const parents = $derived(pins.data?.pins.filter((pin) => pin.child_version === version) ?? []);

  async function onconfirm() {
    await send("POST", `workflows/${name}/versions/${encodeURIComponent(version)}/${verb.toLowerCase()}`);
    toast(`${outcome} ${name} ${version}`);
    await onchanged();
  }
</script>

<ActionDialog title="{verb} {name} {version}" confirm={verb} danger={!withdrawn_at_ms} {onconfirm} {onclose}>
  {#if withdrawn_at_ms}
    <p>The version takes new executions and migrations again.</p>
  {:else}
    <p>
      The version takes no new top-level executions or migrations, and schedules that name it fail to start. Its open
      executions continue. You can reinstate it later.
    </p>
    {#if parents.length}
      <Banner tone="warning">
        These parents keep calling it until a new version of each pins another one: <strong>
          {parents.map((pin) => `${pin.parent} ${pin.parent_version}`).join(", ")}
        </strong>
      </Banner>
    {/if}
  {/if}
  {#if next.withdrawn_at_ms}
    <Banner tone="warning">No other version is left, so the workflow can no longer be started.</Banner>
  {:else}
    <Banner>Starts that name no version will use <strong>{next.version}</strong>.</Banner>
  {/if}
  <Command text="{orbit()} {verb.toLowerCase()} {name} {version}" />
</ActionDialog>
