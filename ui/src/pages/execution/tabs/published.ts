// Finds the names that a run's functions have published. Only the spec of a step has its kind.

import { untrack } from "svelte";
import type { SearchUnitsResponse, StepSummary } from "../../../lib/schemas";
import { COMPENSATE } from "../keys";
import type { Run } from "../run.svelte";
import { functionOf } from "../steps";
import { readSpec } from "../unit/spec.svelte";

/** Returns a loader, which asks about each step only once. */
export function publishedNames(run: Run): (signal: AbortSignal) => Promise<string[]> {
  const known = new Map<string, boolean>();

  async function isPublish({ step, unit }: StepSummary, signal: AbortSignal): Promise<boolean> {
    unit ??= (await run.get<SearchUnitsResponse>("units:search", { step, limit: 1 }, signal)).units?.at(0);
    return !!unit && !unit.task_name && (await readSpec(run, unit, signal))?.kind === "publish";
  }

  return async (signal) => {
    const isAdded = ({ step }: StepSummary) => !step.startsWith(COMPENSATE) && functionOf(step, run.definitions);
    for (const step of untrack(() => run.steps.filter(isAdded))) {
      if (!known.has(step.step)) known.set(step.step, await isPublish(step, signal));
    }
    const steps = [...known].flatMap(([step, publishes]) => (publishes ? step : []));
    return [...new Set(steps.map((step) => step.slice(step.lastIndexOf(".") + 1)))];
  };
}
