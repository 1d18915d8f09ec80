<!-- @component The kind, target, source line and input of an added step. -->
<script lang="ts">
  import type { UnitSummary } from "../../../lib/schemas";
  import { describeSpec } from "../history/events";
  import { getRun } from "../run.svelte";
  import { loadSpec } from "../unit/spec.svelte";

  let { unit }: { unit: UnitSummary } = $props();
  const spec = loadSpec(getRun(), () => unit);
</script>

<small class="muted">{spec.data && describeSpec(spec.data)}</small>

<style>
  small {
    grid-column: 1 / -1;
    margin-top: -4px;
    padding: 0 12px 2px 32px;
    height: calc(1lh + 2px);
    overflow: hidden;
    text-overflow: ellipsis;
  }
</style>
