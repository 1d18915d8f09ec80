import { formatCount } from "../lib/format";
import { can, canCall } from "../lib/session.svelte";

export type BulkAction = "redrive" | "migrate" | "resume" | "pause" | "signal" | "cancel" | "delete";

export const ACTIONS: Record<BulkAction, { label: string; effect: string; danger?: boolean }> = {
  redrive: {
    label: "Redrive",
    effect: "Failed and suspended steps run again with a fresh retry budget. Completed steps are kept.",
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
  delete: {
    label: "Delete",
    effect: "Finished executions are removed with their histories. This cannot be undone.",
    danger: true,
  },
};

export function isPermitted(action: BulkAction): boolean {
  return canCall("startBatch") && can(action === "resume" ? "pause" : action);
}

/** The name of an action, including one that only a newer node knows. */
export function actionLabel(action: string): string {
  return ACTIONS[action as BulkAction]?.label ?? action;
}

export function executionCount(count: number, atLeast = false): string {
  return `${formatCount(count, atLeast)} ${count === 1 && !atLeast ? "execution" : "executions"}`;
}

const APPLIES_TO: Record<BulkAction, string[]> = {
  redrive: ["RUNNING", "PAUSED", "FAILED", "TIMED_OUT"],
  migrate: ["RUNNING", "PAUSED"],
  resume: ["PAUSED"],
  pause: ["RUNNING"],
  signal: ["RUNNING", "PAUSED"],
  cancel: ["RUNNING", "PAUSED"],
  delete: ["COMPLETED", "FAILED", "TIMED_OUT", "CANCELLED"],
};

/** The permitted actions that apply to at least one of the statuses. */
export function actionsFor(statuses: string[]): BulkAction[] {
  const actions = Object.keys(ACTIONS) as BulkAction[];
  return actions.filter(
    (action) => isPermitted(action) && APPLIES_TO[action].some((status) => statuses.includes(status)),
  );
}
