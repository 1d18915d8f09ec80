// The periods of a unit's life: queued, attempt, back-off and so on.

import type { ErrorMessage, HistoryEvent, UnitSummary } from "../../../lib/schemas";
import { unitStatus } from "../steps";

export interface Phase {
  /** A unit status. A finished attempt has its result, or `unknown` if it was lost. */
  status: string;
  fromMs: number;
  /** Absent while the phase lasts. */
  toMs?: number;
  attempt?: number;
  worker?: string;
  child?: string;
  error?: ErrorMessage;
  unknown?: boolean;
}

const RESULTS: Record<string, string | undefined> = {
  StepSucceeded: "SUCCEEDED",
  StepAttemptFailed: "FAILED",
  StepFailed: "FAILED",
  StepSuspended: "FAILED",
  StepCancelled: "CANCELLED",
  StepAttemptUncertain: "unknown",
};

/** The phases that a unit's events describe. */
export function phasesFromEvents(events: HistoryEvent[]): Phase[] {
  const phases: Phase[] = [];
  let open: Phase | undefined;
  for (const event of events) {
    const [result, next] = [RESULTS[event.type], startedPhase(event)];
    if (!result && !next) continue;
    if (open) {
      open.toMs = event.timestamp_ms;
      // An attempt can also fail in the queue.
      if (event.type === "StepAttemptFailed") open.attempt ??= event.attempt;
      if (result && open.attempt !== undefined)
        Object.assign(open, { status: result, error: event.error, unknown: event.unknown });
    }
    open = next;
    if (next) phases.push(next);
  }
  return phases;
}

function startedPhase({
  type,
  timestamp_ms: fromMs,
  attempt,
  queue,
  child,
  worker_id,
}: HistoryEvent): Phase | undefined {
  switch (type) {
    case "StepScheduled":
      return queue ? { status: "SCHEDULED", fromMs } : { status: "RUNNING", fromMs, attempt, child: child?.id };
    case "StepDispatched":
      return { status: "RUNNING", fromMs, attempt, worker: worker_id };
    case "StepOpened":
      return { status: "RUNNING", fromMs, attempt };
    case "RetryScheduled":
      return { status: "RETRY_WAIT", fromMs };
    case "StepSuspended":
      return { status: "SUSPENDED", fromMs };
  }
}

/** The phases that are known without the unit's events. They are complete unless `needsEvents` says otherwise. */
export function phasesFromSummary(unit: UnitSummary): Phase[] {
  const { started_at_ms, dispatched_at_ms, finished_at_ms } = unit;
  const status = unit.child_execution_id ? unitStatus(unit) : unit.status;
  const last = { status, fromMs: dispatched_at_ms ?? started_at_ms, toMs: finished_at_ms };
  return dispatched_at_ms ? [{ status: "SCHEDULED", fromMs: started_at_ms, toMs: dispatched_at_ms }, last] : [last];
}

export function needsEvents({ attempt, status, outcome_unknown = false }: UnitSummary): boolean {
  return attempt > 1 || status === "RETRY_WAIT" || status === "SUSPENDED" || outcome_unknown;
}

/** A text that changes whenever the unit enters another phase. */
export function unitRevision(unit: UnitSummary): string {
  return [unit.status, unit.attempt, unit.dispatched_at_ms, unit.finished_at_ms].join();
}
