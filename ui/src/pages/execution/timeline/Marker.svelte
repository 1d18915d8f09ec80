<!-- @component The number that links an annotation to its place on the axis. -->
<script lang="ts">
  let { index }: { index: number } = $props();
</script>

<span aria-hidden="true">{index + 1}</span>

<style>
  span {
    display: block;
    min-width: 16px;
    padding-inline: 3px;
    border-radius: 8px;
    background: var(--accent);
    color: var(--on-accent);
    font: 600 0.6875rem/16px var(--sans);
    text-align: center;
  }
</style>
