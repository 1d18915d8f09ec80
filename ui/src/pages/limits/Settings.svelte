<!-- @component The settings and overrides of a limit. -->
<script lang="ts">
  import Card from "../../components/Card.svelte";
  import LongTable from "../../components/LongTable.svelte";
  import Time from "../../components/Time.svelte";
  import { href } from "../../lib/router.svelte";
  import type { Limit } from "../../lib/schemas";
  import KeyLink from "./KeyLink.svelte";
  import { formatCapacity, WHEN_FULL } from "./labels";

  let { limit }: { limit: Limit } = $props();
  const { name, settings } = $derived(limit);
  const overrides = $derived(Object.entries(settings.overrides ?? {}).sort(([a], [b]) => a.localeCompare(b)));
</script>

<div class="card-grid">
  <Card title="Settings">
    <dl class="card-body facts">
      {#if settings.workflow?.endsWith("*")}
        <dt>Workflows</dt>
        <dd class="mono">{settings.workflow}</dd>
      {:else if settings.workflow}
        <dt>Workflow</dt>
        <dd><a href={href(["workflows", settings.workflow])}>{settings.workflow}</a></dd>
      {:else}
        <dt>Task</dt>
        <dd class="mono">{settings.task}</dd>
      {/if}
      {#if settings.within}
        <dt>Within</dt>
        <dd class="mono">{settings.within}</dd>
      {/if}
      {#if settings.locked}
        <dt>Locked</dt>
        <dd>Only admins may change it</dd>
      {/if}
      {#if settings.key}
        <dt>Key expression</dt>
        <dd class="mono">{settings.key}</dd>
      {/if}
      {#if settings.key_per_run}
        <dt>Key is evaluated</dt>
        <dd>For each run</dd>
      {/if}
      {#if settings.fair}
        <dt>Waiters</dt>
        <dd>Take turns by fairness key</dd>
      {/if}
      <dt>Allows</dt>
      <dd>{formatCapacity(settings)} <span class="muted">{settings.key ? "per key" : "overall"}</span></dd>
      {#if settings.workflow}
        <dt>When full</dt>
        <dd>{WHEN_FULL[settings.when_full ?? "queue"] ?? settings.when_full}</dd>
      {/if}
      {#if settings.quiet_period}
        <dt>Maximum delay</dt>
        <dd>{settings.max_delay ?? "Unlimited"}</dd>
      {/if}
      {#if settings.queue_timeout}
        <dt>Queue timeout</dt>
        <dd>{settings.queue_timeout}</dd>
      {/if}
      <dt>Changed</dt>
      <dd><Time ms={limit.updated_at_ms} /> <span class="muted">revision {limit.revision}</span></dd>
    </dl>
  </Card>
  {#if overrides.length}
    <Card title="Overrides">
      <LongTable label="Overrides" items={overrides} key={([key]) => key} first={5}>
        {#snippet head()}<th>Key</th><th>Allows</th>{/snippet}
        {#snippet cells([key, own])}
          <td><KeyLink {name} {key} /></td>
          <td class="nowrap">{formatCapacity({ ...settings, ...own })}</td>
        {/snippet}
      </LongTable>
    </Card>
  {/if}
</div>
