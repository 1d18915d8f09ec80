import type { ListProblemsResponse, ProblemGroup } from "../../lib/schemas";
import { FAILURE_KINDS, STUCK_KINDS } from "../executions/filter";

const ORDER = [...STUCK_KINDS, "long_attempt", ...FAILURE_KINDS];

/** All groups, most urgent first. */
export function byUrgency({ groups = [] }: ListProblemsResponse): ProblemGroup[] {
  return groups.toSorted((a, b) => ORDER.indexOf(a.kind) - ORDER.indexOf(b.kind));
}

/** True if every node responded and every count ran to its end. Only then does a zero mean that all is well. */
export function isComplete({ groups = [], unreachable_nodes = [] }: ListProblemsResponse): boolean {
  return groups.length > 0 && unreachable_nodes.length === 0 && !groups.some((group) => group.at_least);
}

/** True if the group has stuck executions. A long attempt may be healthy. */
export function isStuck({ kind, count }: ProblemGroup): boolean {
  return count > 0 && kind !== "long_attempt" && !FAILURE_KINDS.includes(kind);
}
