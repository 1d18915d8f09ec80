<!-- @component The page of all limits. -->
<script lang="ts">
  import Empty from "../../components/Empty.svelte";
  import Icon from "../../components/Icon.svelte";
  import Loaded from "../../components/Loaded.svelte";
  import LongTable from "../../components/LongTable.svelte";
  import Page from "../../components/Page.svelte";
  import Status from "../../components/Status.svelte";
  import { get } from "../../lib/api";
  import { formatCount } from "../../lib/format";
  import { resource } from "../../lib/resource.svelte";
  import { href, navigate } from "../../lib/router.svelte";
  import type { Limit } from "../../lib/schemas";
  import { canCall, session } from "../../lib/session.svelte";
  import EditDialog from "./EditDialog.svelte";
  import { formatCapacity, limitStatus } from "./labels";
  import PartialUsage from "./PartialUsage.svelte";

  const list = resource((signal) => get<{ limits?: Limit[] }>("limits", {}, signal), { intervalMs: 5000 });
  const isScoped = $derived(!session.caller?.workflows?.includes("*"));
  let creating = $state(false);
</script>

<Page
  title="Limits"
  subtitle={isScoped ? "Only the limits of your workflows are listed. Task limits may also apply." : undefined}
>
  {#snippet actions()}
    {#if canCall("setLimit")}
      <button class="button primary" onclick={() => (creating = true)}><Icon name="plus" />New limit</button>
    {/if}
  {/snippet}
  <Loaded resource={list}>
    {#snippet children({ limits = [] })}
      <PartialUsage {limits} />
      <div class="card">
        {#if limits.length}
          <LongTable label="Limits" items={limits} key={({ name }) => name} first={100}>
            {#snippet head()}
              <th>Limit</th>
              <th>Status</th>
              <th class="minor">Applies to</th>
              <th class="minor">Allows</th>
              <th class="number">Holders</th>
              <th class="number">Waiters</th>
              <th class="number minor">Keys</th>
            {/snippet}
            {#snippet cells(limit)}
              {const { name, settings, usage } = $derived(limit)}
              <td><a class="mono nowrap" data-row href={href(["limits", name])}>{name}</a></td>
              <td><Status {...limitStatus(limit)} /></td>
              <td class="nowrap minor">
                <span class="muted">{settings.task ? "Task" : "Workflow"}</span>
                {settings.task ?? settings.workflow}
              </td>
              <td class="nowrap minor">
                {formatCapacity(settings)}
                {#if settings.key}<span class="muted">per key</span>{/if}
              </td>
              <td class="number">{formatCount(usage.held, usage.partial)}</td>
              <td class="number">{formatCount(usage.waiting, usage.partial)}</td>
              <td class="number minor">{settings.key ? formatCount(usage.keys, usage.partial) : "–"}</td>
            {/snippet}
          </LongTable>
        {:else}
          <Empty title="No limits yet">
            A limit caps the concurrency or the rate of a task or a workflow, overall or per key.
            {#if canCall("setLimit")}Choose “New limit” to create one.{/if}
          </Empty>
        {/if}
      </div>
    {/snippet}
  </Loaded>
</Page>

{#if creating}
  <EditDialog onsaved={(name) => navigate(href(["limits", name]))} onclose={() => (creating = false)} />
{/if}
