<!-- Says which worker to start for a task. -->
<script lang="ts">
  import Command from "../../components/Command.svelte";
  import { orbit } from "../../lib/cli";
  import { shellQuote } from "../../lib/format";
  import type { QueueSummary } from "../../lib/schemas";

  let { task, queues }: { task: string; queues: QueueSummary[] } = $props();

  // The queues tell the version and the language, but not every caller may read them.
  const unserved = $derived(queues.filter((queue) => queue.task_name === task && !queue.workers));
  const needs: Partial<QueueSummary>[] = $derived(unserved.length > 0 ? unserved : [{}]);
</script>

{#each needs as { contract_version, language }, index (index)}
  {const contract = $derived(contract_version ? `${task}@${contract_version}` : task)}
  {const runtime = $derived(language ? ` --runtime ${shellQuote(language)}` : "")}
  {#if task.endsWith("()")}
    <p><strong>Start your worker for the function <code>{contract.replace("()", "")}</code>.</strong></p>
  {:else}
    <p><strong>Start your {language} worker for <code>{contract}</code></strong>, or serve the task with a command:</p>
    <Command text="{orbit()} worker exec --task {shellQuote(contract)}{runtime} -- YOUR_COMMAND" />
  {/if}
{/each}

<style>
  p {
    margin: 6px 0 4px;
  }
</style>
