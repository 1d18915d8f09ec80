<!-- @component The attributes and expected failures that a document declares. -->
<script lang="ts">
  import Card from "../../components/Card.svelte";
  import type { WorkflowDocument } from "../../graph/document";

  let { document }: { document: WorkflowDocument } = $props();
  const attributes = $derived(Object.entries(document.attributes ?? {}));
</script>

{#if attributes.length > 0}
  <Card title="Attributes">
    <dl class="card-body facts">
      {#each attributes as [name, { type, mutable }] (name)}<dt>{name}</dt>
        <dd>{type}{mutable ? ", mutable" : ""}</dd>{/each}
    </dl>
  </Card>
{/if}
{#if document.expected_failures?.length}
  <Card title="Expected failures"><p class="card-body mono">{document.expected_failures.join(", ")}</p></Card>
{/if}
