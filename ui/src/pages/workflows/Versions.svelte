<!-- @component The versions of a workflow, with the actions on each. -->
<script lang="ts">
  import { isPermitted } from "../../bulk/actions";
  import type { WorkflowSummary } from "../../lib/schemas";
  import { canCall } from "../../lib/session.svelte";
  import { diffLink, latest } from "./load";
  import WorkflowTable from "./WorkflowTable.svelte";

  interface Props {
    name: string;
    versions: WorkflowSummary[];
    onmigrate: (from: string) => void;
    /** Withdraws the version, or reinstates a withdrawn one. */
    ontoggle: (version: WorkflowSummary) => void;
  }

  let { name, versions, onmigrate, ontoggle }: Props = $props();
</script>

<WorkflowTable rows={versions} workflow={name}>
  {#snippet actions(row, hasOpen)}
    {const { version, withdrawn_at_ms } = $derived(row)}
    {const verb = $derived(withdrawn_at_ms ? "Reinstate" : "Withdraw")}
    {#if hasOpen && versions.length > 1 && isPermitted("migrate")}
      <button class="button small" aria-label="Migrate from {version}" onclick={() => onmigrate(version)}>
        Migrate…
      </button>
    {/if}
    {#if row !== latest(versions) && canCall("diffWorkflow")}
      <a class="button small" aria-label="Compare {version}" href={diffLink(name, version, latest(versions).version)}>
        Compare
      </a>
    {/if}
    {#if canCall(withdrawn_at_ms ? "reinstateWorkflow" : "withdrawWorkflow")}
      <button
        class={["button small", { danger: !withdrawn_at_ms }]}
        aria-label="{verb} {version}"
        onclick={() => ontoggle(row)}
      >
        {verb}…
      </button>
    {/if}
  {/snippet}
</WorkflowTable>
