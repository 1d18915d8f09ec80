import type { BulkAction } from "../../bulk/actions";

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
    advice: "Some work was not undone. Open each execution, undo the rest manually, then delete it.",
    others: ["delete"],
  },
  uncertain_effects: {
    advice: "Some work may have taken effect, and was not undone. Check it in the system that the step calls.",
    others: [],
  },
  failed: {
    advice: "Fix the cause, then redrive to continue from the failed step. Rerun those that were compensated.",
    fix: "redrive",
    others: ["rerun", "delete"],
  },
};
