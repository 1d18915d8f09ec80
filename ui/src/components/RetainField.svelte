<!-- @component The number of days for which executions are retained. -->
<script module lang="ts">
  export const DAY_MS = 86_400_000;
</script>

<script lang="ts">
  let { days = $bindable() }: { days: number } = $props();
</script>

<label class="field">
  Days from now (0 releases)
  <input type="number" required min="0" max="36500" step="1" bind:value={days} />
</label>
