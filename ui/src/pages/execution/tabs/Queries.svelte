<!-- @component Runs a declared query or evaluates an expression. Neither changes the execution. -->
<script lang="ts">
  import type { ComponentProps } from "svelte";
  import Command from "../../../components/Command.svelte";
  import Banner from "../../../components/Banner.svelte";
  import { get, send } from "../../../lib/api";
  import { canCall } from "../../../lib/session.svelte";
  import { getRun } from "../run.svelte";
  import Published from "./Published.svelte";
  import QueryResult from "./QueryResult.svelte";

  const run = getRun();
  const queries = $derived(Object.entries(run.document.data?.queries ?? {}));
  const example = $derived(`steps.${run.document.data?.steps.at(0)?.id ?? "ID"}.status`);
  const hasFunctions = $derived(Object.keys(run.document.data?.functions ?? {}).length > 0);
  let expression = $state("");
  let request = $state.raw<{ label: string; command: string } & ComponentProps<typeof QueryResult>>();

  function query(name: string) {
    request = {
      label: name,
      command: run.command("query", [], [name]),
      load: (signal) => get(`${run.path}/queries/${name}`, {}, signal),
    };
  }

  function evaluate(event: Event) {
    event.preventDefault();
    if (!expression.trim()) return;
    const body = { expression };
    request = {
      label: expression,
      command: run.command("eval", [], [expression]),
      load: () => send("POST", `${run.path}/evaluate`, body),
    };
  }
</script>

{#if !run.isLatest}<Banner tone="info">Queries and expressions always read the latest run.</Banner>{/if}
<div class="card-grid">
  <div class="stack">
    {#if canCall("query") && hasFunctions}{#key run.identity}<Published />{/key}{/if}
    {#if canCall("evaluateExpression")}
      <form class="card" onsubmit={evaluate}>
        <div class="card-header"><h2>Evaluate an expression</h2></div>
        <div class="card-body stack">
          <label class="field">
            Expression
            <textarea
              class="mono"
              rows="3"
              required
              spellcheck="false"
              autocapitalize="off"
              placeholder={example}
              bind:value={expression}
              onkeydown={(event) => event.key === "Enter" && !event.shiftKey && !event.isComposing && evaluate(event)}
            ></textarea>
          </label>
          <div class="row spread">
            <p class="muted">It can read <code>input</code>, <code>steps</code> and <code>execution</code>.</p>
            <button class="button primary">Evaluate</button>
          </div>
        </div>
      </form>
    {/if}
    {#if canCall("query") && run.document.data && (queries.length || !hasFunctions)}
      <section class="card">
        <div class="card-header"><h2>Declared queries</h2></div>
        <div class="card-body stack">
          {#each queries as [name, source] (name)}
            <div class="query">
              <div>
                <h3>{name}</h3>
                <code class="muted">{source}</code>
              </div>
              <button class="button small" data-row aria-label="Run {name}" onclick={() => query(name)}>Run</button>
            </div>
          {:else}
            <p class="muted">This workflow has none. Declare them under <code>queries</code> in its document.</p>
          {/each}
        </div>
      </section>
    {/if}
  </div>
  <section class="card">
    <div class="card-header"><h2>Result</h2></div>
    <div class="card-body stack" aria-live="polite">
      {#if request}
        <code>{request.label}</code>
        {#key request}<QueryResult load={request.load} />{/key}
        <Command text={request.command} />
      {:else}
        <p class="muted">Evaluate an expression or run a query to follow its value. Neither changes the execution.</p>
      {/if}
    </div>
  </section>
</div>

<style>
  .query {
    display: grid;
    grid-template-columns: minmax(0, 1fr) auto;
    align-items: center;
    gap: 16px;
  }
</style>
