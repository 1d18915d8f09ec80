// The selected unit or step. It lives in the URL.

import { route, setQuery } from "../../lib/router.svelte";
import type { StepSummary } from "../../lib/schemas";
import { stepOf } from "./keys";

class Selection {
  readonly unit = $derived(route.query.get("unit") || undefined);
  readonly step = $derived(this.unit ? stepOf(this.unit) : route.query.get("step") || undefined);
}

export const selection = new Selection();

/** Selects a unit, or without a key nothing. */
export function selectUnit(key?: string): void {
  setQuery({ unit: key, step: undefined });
}

/** Selects the unit that stands for a step, or else the step itself. */
export function selectStep({ step, unit }: Pick<StepSummary, "step" | "unit">): void {
  setQuery({ unit: unit?.key, step: unit ? undefined : step });
}
