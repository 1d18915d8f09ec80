import { resource, type Resource } from "../../../lib/resource.svelte";
import type { HistoryPage, StepSpec, UnitSummary } from "../../../lib/schemas";
import { isAddedStep } from "../keys";
import type { Run } from "../run.svelte";

/** `StepAdded` usually precedes a unit's `first_seq` by fewer events than this. */
const LOOK_BACK = 100;

/** The spec of an added step. Other units have none, and cause no request. */
export async function readSpec(
  run: Run,
  { key, first_seq }: Pick<UnitSummary, "key" | "first_seq">,
  signal: AbortSignal,
): Promise<StepSpec | undefined> {
  if (!isAddedStep(key)) return undefined;
  // The excerpt counts as a payload.
  const query = { unit: key, limit: 1 };
  const find = async (from: number): Promise<StepSpec | undefined> => {
    const { events, next } = await run.get<HistoryPage>("history", { ...query, from }, signal);
    return !events.length && next ? find(next) : events.at(0)?.spec;
  };
  return (await find(Math.max(1, first_seq - LOOK_BACK))) ?? find(1);
}

export function loadSpec(run: Run, unit: () => UnitSummary): Resource<StepSpec | undefined> {
  const { key, first_seq } = $derived(unit());
  return resource((signal) => readSpec(run, { key, first_seq }, signal));
}
