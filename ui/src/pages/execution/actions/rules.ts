// The actions that fit the state of a run. The node has the last word on each.

import type { Explanation, UnitSummary, Wait } from "../../../lib/schemas";
import { isActivation, isAddedStep, isPlainStep } from "../keys";

export type RedriveKind = "retry" | "resolve" | "fail";
export type ControlKind = "pause" | "resume" | "delete";
export type DeferredKind = "complete_task" | "fail_task";

export interface Action {
  kind:
    | RedriveKind
    | ControlKind
    | DeferredKind
    | "cancel"
    | "signal"
    | "retry_now"
    | "end_attempt"
    | "migrate"
    | "stay"
    | "retain"
    | "rerun";
  /** The only unit to redrive, the step to rerun from, or the deferred task. */
  unit?: UnitSummary;
  /** The signal to offer first. */
  signal?: string;
  /** The wait whose correlation key to offer first. */
  wait?: Wait;
}

export function isRedrive(kind: Action["kind"]): kind is RedriveKind {
  return kind === "retry" || kind === "resolve" || kind === "fail";
}

export function isDeferredResult(kind: Action["kind"]): kind is DeferredKind {
  return kind === "complete_task" || kind === "fail_task";
}

export function operationOf({ kind }: Action): string {
  if (kind === "migrate" || kind === "stay") return "migrateExecution";
  if (kind === "rerun" || kind === "retain") return `${kind}Execution`;
  if (isDeferredResult(kind)) return kind === "complete_task" ? "completeDeferred" : "failDeferred";
  return isRedrive(kind) || kind === "retry_now" || kind === "end_attempt" ? "redrive" : kind;
}

export function hasFailed({ summary }: Explanation): boolean {
  return summary.status === "FAILED" || summary.status === "TIMED_OUT";
}

export function wasCompensated({ compensation = "none" }: Explanation): boolean {
  return compensation !== "none";
}

export function isPossible(action: Action, explanation: Explanation): boolean {
  const { status, run } = explanation.summary;
  if (run !== explanation.latest_run) return false;
  if (isRedrive(action.kind)) return canRedrive(action, explanation);
  if (isDeferredResult(action.kind)) return action.unit?.wait?.reason === "deferred";
  if (action.kind === "retry_now") return status === "RUNNING" && action.unit?.status === "RETRY_WAIT";
  if (action.kind === "pause") return status === "RUNNING";
  if (action.kind === "resume") return status === "PAUSED";
  const unfinished = status === "RUNNING" || status === "PAUSED";
  if (action.kind === "end_attempt")
    return unfinished && action.unit?.status === "DISPATCHED" && !isActivation(action.unit.key);
  if (action.kind === "rerun") return !unfinished && (!action.unit || canRerunFrom(action.unit.key));
  return action.kind === "delete" || action.kind === "retain" ? !unfinished : unfinished;
}

function canRerunFrom(key: string): boolean {
  return isPlainStep(key) || isAddedStep(key);
}

function canRedrive({ kind, unit }: Action, explanation: Explanation): boolean {
  if (!explanation.summary.finished_at_ms)
    return (unit ? [unit] : (explanation.units ?? [])).some(({ status }) => status === "SUSPENDED");
  if (!hasFailed(explanation) || wasCompensated(explanation) || kind === "fail") return false;
  // A parent receives the result of its child at once, and the node refuses from then on.
  if (explanation.parent_execution_id) return false;
  return !unit || (!unit.handled && ["FAILED", "CANCELLED", "SUSPENDED"].includes(unit.status));
}

/** The action most likely to get the run going. */
export function suggestedAction(explanation: Explanation): Action | undefined {
  // A redriven execution is paused until it has its permit, which no action speeds up.
  if (explanation.limit) return undefined;
  const unit = explanation.units?.at(0);
  const signal = unit?.wait?.signals?.at(0);
  const candidates: Action[] = [{ kind: "resume" }, { kind: "retry" }, { kind: "retry_now", unit }];
  if (signal) candidates.push({ kind: "signal", signal });
  return candidates.find((action) => isPossible(action, explanation));
}
