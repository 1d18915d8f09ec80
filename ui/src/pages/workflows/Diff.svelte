<!-- @component The differences between another version and the shown one, step by step. -->
<script lang="ts">
  import { isPermitted } from "../../bulk/actions";
  import Empty from "../../components/Empty.svelte";
  import Icon from "../../components/Icon.svelte";
  import Loaded from "../../components/Loaded.svelte";
  import { get } from "../../lib/api";
  import { formatCount } from "../../lib/format";
  import { resource } from "../../lib/resource.svelte";
  import { route, setQuery } from "../../lib/router.svelte";
  import type { DiffWorkflowResponse, WorkflowSummary } from "../../lib/schemas";
  import DiffTable from "./DiffTable.svelte";
  import { versionLabel, workflowPath } from "./load";

  interface Props {
    name: string;
    to: string;
    versions: WorkflowSummary[];
    onmigrate: (from: string, to: string) => void;
  }

  let { name, to, versions, onmigrate }: Props = $props();
  const index = $derived(versions.findIndex(({ version }) => version === to));
  const from = $derived(route.query.get("from") || ((versions[index + 1] ?? versions[index - 1])?.version ?? to));
  const diff = resource((signal) => get<DiffWorkflowResponse>(`${workflowPath(name)}/diff`, { from, to }, signal));
  const canMigrate = $derived(from !== to && !versions[index]?.withdrawn_at_ms && isPermitted("migrate"));
</script>

{#snippet side(label: string, parameter: string, value: string, counted?: DiffWorkflowResponse["from"])}
  <select aria-label={label} {value} onchange={(event) => setQuery({ from, [parameter]: event.currentTarget.value })}>
    {#each versions as row (row.version)}<option value={row.version}>{versionLabel(row, versions)}</option>{/each}
  </select>
  {#if counted}<span class="muted">{formatCount(counted.open, counted.at_least)} open</span>{/if}
{/snippet}

<div class="card">
  <div class="card-header">
    <div class="row">
      {@render side("Old version", "from", from, diff.data?.from)}
      <Icon name="arrow-right" />
      {@render side("New version", "version", to, diff.data?.to)}
    </div>
    {#if canMigrate && diff.data?.from.open}
      <button class="button" onclick={() => onmigrate(from, to)}>Migrate to {to}…</button>
    {/if}
  </div>
  <Loaded resource={diff}>
    {#snippet children(data)}
      {#if data.changes?.length}
        <DiffTable diff={data} />
      {:else if from === to}
        <Empty title="Nothing to compare">
          {versions.length > 1 ? "Choose two different versions." : "This workflow has only one version."}
        </Empty>
      {:else if !data.truncated}
        <Empty title="No differences">Both versions define the same workflow.</Empty>
      {/if}
      {#if data.truncated}
        <p class="muted card-body">Further differences are left out, because they exceed the size of a response.</p>
      {/if}
    {/snippet}
  </Loaded>
</div>
