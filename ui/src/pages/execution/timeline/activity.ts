import type { Step } from "../../../graph/document";
import type { Explanation } from "../../../lib/schemas";
import type { Interval } from "./scale";

/** The periods in which a run did work, and the instants at which its steps changed. All other time is idle. */
export function busyIntervals(
  { steps = [], summary, as_of_ms }: Explanation,
  definitions: Map<string, Step>,
): Interval[] {
  return steps.flatMap(({ step, unit, repeated, counts, started_at_ms: startMs, finished_at_ms }): Interval[] => {
    const working = counts?.some(({ status }) => status === "DISPATCHED");
    const endMs = finished_at_ms ?? (working ? as_of_ms : summary.updated_at_ms);
    const definition = definitions.get(step);
    // The work of a block is that of its inner steps.
    const onlyWaits = definition && !definition.task && !definition.workflow;
    if (!onlyWaits && (repeated || !unit || unit.attempt > 1)) return [[startMs, endMs]];
    return [
      [startMs, startMs],
      [unit?.dispatched_at_ms ?? endMs, endMs],
    ];
  });
}
