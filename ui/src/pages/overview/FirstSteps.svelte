<!-- Guidance for a cluster without executions. -->
<script lang="ts">
  import Command from "../../components/Command.svelte";
  import Status from "../../components/Status.svelte";
  import { orbit } from "../../lib/cli";
  import { shellQuote } from "../../lib/format";
  import { resource } from "../../lib/resource.svelte";
  import { href } from "../../lib/router.svelte";
  import { loadWorkflows } from "../workflows/load";

  const SAMPLE = "{name: hello, version: 1.0.0, tasks: {greet: {version: 1.0.0}}, steps: [{id: greet, task: greet}]}";

  const workflows = resource(loadWorkflows, { intervalMs: 3000 });
  const first = $derived(workflows.data?.values().next().value?.[0]);
  const task = $derived(first ? first.tasks?.find((name) => !name.startsWith("orbit.")) : "greet");
</script>

<section class="card">
  <div class="card-header"><h2>No executions yet: run your first workflow</h2></div>
  <ol class="card-body stack">
    <li>
      <h3>
        Deploy a workflow {#if first}<Status status="done" />{/if}
      </h3>
      {#if first}
        <p class="muted"><code>{first.name}</code> is deployed.</p>
      {:else}
        <p class="muted">A workflow is a YAML document that lists steps. This one has a single task.</p>
        <Command text={`echo ${shellQuote(SAMPLE)} > hello.yaml\n${orbit()} deploy hello.yaml`} />
      {/if}
    </li>
    {#if task}
      <li>
        <h3>Start a worker</h3>
        <p class="muted">Workers run the tasks. Any command that reads and writes JSON can be one.</p>
        <Command
          text="{orbit()} worker exec --task {shellQuote(task)} -- {task === 'greet' ? 'cat' : 'YOUR_COMMAND'}"
        />
      </li>
    {/if}
    <li>
      <h3>Start an execution</h3>
      <p class="muted">
        Use the form on the <a href={href(first ? ["workflows", first.name] : ["workflows"])}>workflow's page</a>, or
        the command line.
      </p>
      <Command text="{orbit()} start {first?.name ?? 'hello'} --wait" />
    </li>
  </ol>
</section>

<style>
  ol {
    gap: 24px;
    padding-left: 40px;
  }
  li::marker {
    font-weight: 600;
  }
  p {
    margin: 2px 0 8px;
  }
</style>
