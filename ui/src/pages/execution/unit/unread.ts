// The number of events to request for one unit. The node scans a run until it has that many, so asking for one too
// many makes it scan to the end. A wrong estimate costs time, but loses no event.

import type { HistoryEvent, UnitSummary } from "../../../lib/schemas";

/** The events with which a unit enters a status. */
const ENTERED_BY: Record<string, string[] | undefined> = {
  SCHEDULED: ["StepScheduled"],
  DISPATCHED: ["StepDispatched"],
  RUNNING: ["StepOpened"],
  RETRY_WAIT: ["StepAttemptFailed", "RetryScheduled"],
  SUSPENDED: ["StepAttemptFailed", "StepSuspended"],
  SUCCEEDED: ["StepSucceeded"],
  FAILED: ["StepFailed"],
  CANCELLED: ["StepCancelled"],
};
const MIN_EVENTS_PER_ATTEMPT = 3;

/** A low estimate of the events between those that were `read` and the unit's status. Zero if none is missing. */
export function unreadEvents(unit: UnitSummary, read: HistoryEvent[]): number {
  // A unit whose attempt was lost is also shown as scheduled, so its last event is unknown.
  const last = unit.status === "SCHEDULED" && unit.outcome_unknown ? undefined : ENTERED_BY[unit.status];
  if (!last) return Infinity;
  const start = unit.attempt ? read.findIndex(({ attempt = 0 }) => attempt >= unit.attempt) : 0;
  if (start >= 0) {
    const entered = ({ type, timestamp_ms }: HistoryEvent) =>
      type === last.at(-1) && timestamp_ms >= (unit.finished_at_ms ?? 0);
    return read.slice(start).some(entered) ? 0 : 1;
  }
  const attemptsBetween = unit.attempt - 1 - Math.max(0, ...read.map(({ attempt = 0 }) => attempt));
  const lastAttempt = new Set([...(unit.dispatched_at_ms ? ["StepScheduled", "StepDispatched"] : []), ...last]);
  return attemptsBetween * MIN_EVENTS_PER_ATTEMPT + lastAttempt.size;
}
