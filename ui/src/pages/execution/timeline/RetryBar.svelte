<!-- @component The bar of a unit with several attempts, drawn from its events. -->
<script lang="ts">
  import type { UnitSummary } from "../../../lib/schemas";
  import { getRun } from "../run.svelte";
  import { phasesFromSummary } from "../unit/phases";
  import { watchUnitHistory } from "../unit/unitHistory";
  import Bar from "./Bar.svelte";
  import type { Scale } from "./scale";

  /** Earlier phases are drawn as one, which bounds the size of the page. */
  const MAX_PHASES = 30;

  let { unit, scale }: { unit: UnitSummary; scale: Scale } = $props();
  const history = watchUnitHistory(getRun(), () => unit);
  const phases = $derived.by(() => {
    const all = history.data && !history.data.truncated ? history.data.phases : [];
    const shown = all.length ? all.slice(-MAX_PHASES) : phasesFromSummary(unit).slice(-1);
    if (shown.length === all.length) return shown;
    return [{ status: "earlier_attempts", fromMs: unit.started_at_ms, toMs: shown[0].fromMs }, ...shown];
  });
</script>

<Bar {phases} {scale} />
