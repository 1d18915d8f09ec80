<!-- @component A message of the node. Names in backticks are shown as code. -->
<script lang="ts">
  let { text }: { text: string } = $props();
</script>

{#each text.split(/`([^`]+)`/) as part, index (index)}{#if index % 2}<code>{part}</code>{:else}{part}{/if}{/each}

<style>
  code {
    /* This also keeps `.sentence` from capitalising a name. */
    display: inline-flex;
    font-weight: 600;
  }
</style>
