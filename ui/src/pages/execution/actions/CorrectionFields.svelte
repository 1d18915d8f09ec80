<!-- @component Edits the run's input, for a caller who may correct it. -->
<script lang="ts">
  import JsonField from "../../../components/JsonField.svelte";
  import Loaded from "../../../components/Loaded.svelte";
  import { formatJson } from "../../../lib/json";
  import { resource } from "../../../lib/resource.svelte";
  import { can } from "../../../lib/session.svelte";
  import { getRun } from "../run.svelte";
  import type { Correction } from "./correction.svelte";

  let { correction = $bindable() }: { correction: Correction } = $props();
  const run = getRun();
  const current = resource(async (signal) =>
    correction.enabled ? formatJson(await run.get("input", {}, signal), 2) : undefined,
  );

  $effect(() => {
    correction.text ??= current.data;
  });
</script>

{#if can("correct")}
  <label class="row"><input type="checkbox" bind:checked={correction.enabled} />Correct the input</label>
{/if}
{#if correction.enabled}
  <Loaded resource={current}>
    {#if correction.text !== undefined}<JsonField label="Workflow input" bind:text={correction.text} />{/if}
    <small class="muted">It replaces the whole input, and must not be empty or <code>null</code>.</small>
    <label class="row">
      <input type="checkbox" bind:checked={correction.changesCompensations} />Allow changing compensations of started
      work
    </label>
  </Loaded>
{/if}
