import { resource, type Resource } from "../../../lib/resource.svelte";
import type { HistoryPage, StepSpec, UnitSummary } from "../../../lib/schemas";
import { isAddedStep } from "../keys";
import type { Run } from "../run.svelte";

/** The spec in the first event of an added step. Other units have none, and cause no request. */
export function loadSpec(run: Run, unit: () => UnitSummary): Resource<StepSpec | undefined> {
  const from = $derived(isAddedStep(unit().key) ? unit().first_seq : undefined);
  return resource(async (signal) => {
    if (!from) return undefined;
    return (await run.get<HistoryPage>("history", { from, limit: 1, omit_payloads: true }, signal)).events.at(0)?.spec;
  });
}
