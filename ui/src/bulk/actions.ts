import { formatCount } from "../lib/format";
import { can, canCall } from "../lib/session.svelte";

export type BulkAction =
  "redrive" | "retry_now" | "rerun" | "migrate" | "resume" | "pause" | "signal" | "cancel" | "retain" | "delete";

export const ACTIONS: Record<BulkAction, { label: string; effect: string; danger?: boolean }> = {
  redrive: {
    label: "Redrive",
    effect: "Failed and suspended steps run again with a fresh retry budget. Completed steps are kept.",
  },
  retry_now: {
    label: "Retry now",
    effect: "Steps that wait for their next attempt start it now. It counts towards their retry budget.",
  },
  rerun: {
    label: "Rerun",
    effect: "Each gets one new execution, which repeats a step and all that depends on it, with new idempotency keys.",
  },
  migrate: {
    label: "Migrate",
    effect:
      "Open executions continue on another version. They keep their histories and timers, and repeat no finished work.",
  },
  resume: { label: "Resume", effect: "Paused executions continue where they stopped." },
  pause: { label: "Pause", effect: "No further tasks are dispatched until you resume. Deadlines are not extended." },
  signal: { label: "Signal", effect: "Each execution receives the signal once." },
  cancel: { label: "Cancel", effect: "Open work stops and compensations run. This cannot be undone.", danger: true },
  retain: { label: "Retain", effect: "The executions stay past their retention, and cannot be deleted meanwhile." },
  delete: {
    label: "Delete",
    effect: "Finished executions are removed with their histories. This cannot be undone.",
    danger: true,
  },
};

const RIGHTS: Partial<Record<BulkAction, string[]>> = {
  resume: ["pause"],
  retry_now: ["redrive"],
  rerun: ["start", "read"],
};

export function isPermitted(action: BulkAction): boolean {
  if (action === "rerun" && !canCall("rerunExecution")) return false;
  return canCall("startBatch") && (RIGHTS[action] ?? [action]).every(can);
}

/** The name of an action, including one that only a newer node knows. */
function actionLabel(action: string): string {
  return ACTIONS[action as BulkAction]?.label ?? action;
}

/** An action with its object, such as `Retry 3 executions now`. */
export function actionOn(action: string, object: string): string {
  return action === "retry_now" ? `Retry ${object} now` : `${actionLabel(action)} ${object}`;
}

export function executionCount(count: number, atLeast = false): string {
  return `${formatCount(count, atLeast)} ${count === 1 && !atLeast ? "execution" : "executions"}`;
}

const APPLIES_TO: Record<BulkAction, string[]> = {
  redrive: ["RUNNING", "PAUSED", "FAILED", "TIMED_OUT"],
  retry_now: ["RUNNING"],
  rerun: ["COMPLETED", "FAILED", "TIMED_OUT", "CANCELLED"],
  migrate: ["RUNNING", "PAUSED"],
  resume: ["PAUSED"],
  pause: ["RUNNING"],
  signal: ["RUNNING", "PAUSED"],
  cancel: ["RUNNING", "PAUSED"],
  retain: ["COMPLETED", "FAILED", "TIMED_OUT", "CANCELLED"],
  delete: ["COMPLETED", "FAILED", "TIMED_OUT", "CANCELLED"],
};

/** The permitted actions that apply to at least one of the statuses. */
export function actionsFor(statuses: string[]): BulkAction[] {
  const actions = Object.keys(ACTIONS) as BulkAction[];
  return actions.filter(
    (action) => isPermitted(action) && APPLIES_TO[action].some((status) => statuses.includes(status)),
  );
}
