<!-- @component The error of an added step, or else its kind, target, source line and input. -->
<script lang="ts">
  import type { StepSpec, UnitSummary } from "../../../lib/schemas";
  import { describeSpec } from "../history/events";
  import { getRun } from "../run.svelte";
  import { loadSpec } from "../unit/spec.svelte";
  import { TURN } from "./tree";

  let { unit }: { unit: UnitSummary } = $props();
  const spec = loadSpec(getRun(), () => unit);
  const error = $derived(unit.status !== "SUCCEEDED" && unit.error?.message);

  /** The row's title has the label. The source line of an agent's step is in its framework. */
  function describe(spec: StepSpec): string | undefined {
    return TURN.test(unit.label ?? "") ? spec.excerpt : describeSpec({ ...spec, label: undefined });
  }
</script>

<small class="muted">{error || (spec.data && describe(spec.data))}</small>

<style>
  small {
    grid-column: 1 / -1;
    margin-top: -4px;
    padding: 0 12px 2px calc(32px + var(--indent));
    height: calc(1lh + 2px);
    overflow: hidden;
    text-overflow: ellipsis;
  }
</style>
