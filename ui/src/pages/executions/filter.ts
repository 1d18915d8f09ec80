// The filters of the execution list. The URL, the list, the count and a batch all use the same names.

export type Filter = Record<string, string>;

/** Matches a value in any attribute. */
export const ANY_ATTRIBUTE = "attr.*";

export const FILTER_LABELS: Record<string, string> = {
  problem: "Problem",
  status: "Status",
  workflow: "Workflow",
  workflows: "Workflows",
  id_prefix: "Id prefix",
  version: "Version",
  error_code: "Error code",
  parent: "Parent",
  schedule: "Schedule",
  since: "Started from",
  until: "Started before",
  finished_since: "Ended from",
  finished_until: "Ended before",
  step: "At step",
  attention: "Needs attention",
  [ANY_ATTRIBUTE]: "Any attribute",
};

export const TIME_FILTERS = ["since", "until", "finished_since", "finished_until"];

/** The endings of `attr.NAME.…`. */
export const COMPARISONS = new Map([
  ["in", "one of"],
  ["gt", "over"],
  ["gte", "at least"],
  ["lt", "under"],
  ["lte", "at most"],
  ["prefix", "starts with"],
]);

export const STATUSES = ["RUNNING", "PAUSED", "COMPLETED", "FAILED", "TIMED_OUT", "CANCELLED"];
export const STUCK_KINDS = [
  "internal_error",
  "stalled",
  "time_ahead",
  "suspended",
  "no_worker",
  "retrying",
  "long_pause",
  "refused_migration",
];
/** The problems that come from open items. They can occur with any status. */
export const ITEM_KINDS = [
  "compensation_failed",
  "late_success",
  "uncertain_effects",
  "dropped_signal",
  "repeated_signal",
  "cancelled_rerun",
];
export const FAILURE_KINDS = [...ITEM_KINDS, "failed"];

export function readFilter(query: URLSearchParams): Filter {
  const filter: Filter = {};
  for (const [name, value] of query) {
    if (name.startsWith("attr.") || (value && Object.hasOwn(FILTER_LABELS, name))) filter[name] = value;
  }
  if (filter.status) filter.status = filter.status.toUpperCase();
  return filter;
}

/** The statuses that the matches of a filter can have. */
export function possibleStatuses({ status, problem, step }: Filter): string[] {
  if (status) return [status];
  if (step) return ["RUNNING", "PAUSED"];
  if (!problem || ITEM_KINDS.includes(problem)) return STATUSES;
  if (problem === "long_pause") return ["PAUSED"];
  if (problem === "no_worker" || problem === "retrying") return ["RUNNING"];
  return problem === "failed" ? ["FAILED", "TIMED_OUT"] : ["RUNNING", "PAUSED"];
}

/** The operand of `attr.NAME.in` for one value per line. Commas and spaces belong to the values. */
export function valueList(lines: string): string {
  return JSON.stringify([...new Set(lines.split("\n").filter(Boolean))]);
}

/** Narrows a filter to one of the workflows that it matches. */
export function withWorkflow(filter: Filter | undefined, workflow: string | undefined): Partial<Filter> {
  return { ...filter, workflows: undefined, workflow };
}
