import type { BulkAction } from "../../bulk/actions";
import type { ProblemCause, ProblemGroup } from "../../lib/schemas";

interface Remedy {
  advice: string;
  /** The action that gets the executions going, if there is one. */
  fix?: BulkAction;
  others: BulkAction[];
}

/** Advice and bulk actions per kind of problem. */
export const REMEDIES: Record<string, Remedy | undefined> = {
  internal_error: {
    advice: "Orbit has set these executions aside. Check the node's log. A forced cancellation ends them.",
    others: ["cancel"],
  },
  stalled: {
    advice: "Due work is not happening. Check the cluster's health and the log. They continue once the cause is gone.",
    others: ["cancel"],
  },
  suspended: {
    advice: "A step failed and waits for an operator. Fix the cause, then redrive to run the step again.",
    fix: "redrive",
    others: ["cancel"],
  },
  no_worker: {
    advice: "No connected worker serves these tasks. The executions continue as soon as one connects.",
    others: ["cancel"],
  },
  retrying: {
    advice: "Orbit retries these steps by itself. Fix the cause, or pause them to save their remaining attempts.",
    others: ["pause", "retry_now", "cancel"],
  },
  long_attempt: {
    advice: "These tasks may be healthy. If a handler hangs, open its unit and end the attempt.",
    others: [],
  },
  long_pause: {
    advice: "Paused for more than an hour. They continue only when resumed.",
    fix: "resume",
    others: ["cancel"],
  },
  refused_migration: {
    advice: "A new run could not begin on its chosen version, and stayed on the old one. Deploy a fix, then migrate.",
    fix: "migrate",
    others: [],
  },
  time_ahead: {
    advice: "They ran while the clock was ahead, so their timers are late. Replace those that cannot wait.",
    others: [],
  },
  compensation_failed: {
    advice: "Some work was not undone. Open each execution, undo the rest manually, then settle its item.",
    others: [],
  },
  late_success: {
    advice:
      "A step succeeded after its compensation was sent. Undo it manually if it is still in effect, then settle it.",
    others: [],
  },
  dropped_signal: {
    advice: "A signal was accepted, but its handling failed or was stopped. Deliver it again, or settle it.",
    others: [],
  },
  repeated_signal: {
    advice:
      "Signals may repeat lost ones, and their steps may have other keys. Compare the effects with their receivers, then settle it.",
    others: [],
  },
  cancelled_rerun: {
    advice: "A rerun was cancelled after it had changed something. Check its effects, then rerun or settle it.",
    others: [],
  },
  uncertain_effects: {
    advice:
      "Some work may have taken effect, and was not undone. Check it in the system that the step calls, then settle it.",
    others: [],
  },
  failed: {
    advice: "Fix the cause, then redrive to continue from the failed step. Rerun those that were compensated.",
    fix: "redrive",
    others: ["rerun", "delete"],
  },
};

/** The actions for one cause, the best first. */
export function causeActions(kind: string, { advice }: ProblemCause): BulkAction[] {
  const { fix = [], others = [] } = REMEDIES[kind] ?? {};
  return advice === "rerun" ? others : [fix, others].flat();
}

/** The actions for a whole group. The advice of a cause comes from one execution, so others may accept a redrive. */
export function groupActions({ kind, count, at_least, causes = [] }: ProblemGroup): Omit<Remedy, "advice"> {
  const { fix, others = [] } = REMEDIES[kind] ?? {};
  if (!causes.length || causes.some(({ advice }) => advice !== "rerun")) return { fix, others };
  const rest = others.filter((action) => action !== "rerun");
  return { fix: "rerun", others: at_least || count > causes.length ? ["redrive", ...rest] : rest };
}
