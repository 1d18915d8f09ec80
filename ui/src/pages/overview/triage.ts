import type { ListProblemsResponse, ProblemCause, ProblemGroup } from "../../lib/schemas";
import { FAILURE_KINDS, ITEM_KINDS, STUCK_KINDS, type Filter } from "../executions/filter";

const ORDER = [...STUCK_KINDS, "long_attempt", ...FAILURE_KINDS];

/** All groups, most urgent first. In a partial report, each count is a lower bound. */
export function byUrgency({ groups = [], unavailable_shards = [] }: ListProblemsResponse): ProblemGroup[] {
  return groups
    .map((group) => (unavailable_shards.length ? { ...group, at_least: true } : group))
    .sort((a, b) => ORDER.indexOf(a.kind) - ORDER.indexOf(b.kind));
}

/** True if every node and shard works, and every count ran to its end. Only then does a zero mean that all is well. */
export function isComplete(problems: ListProblemsResponse): boolean {
  const { groups = [], unreachable_nodes, unavailable_shards, read_only_shards } = problems;
  const hasOutage = [unreachable_nodes, unavailable_shards, read_only_shards].some((ids) => ids?.length);
  return groups.length > 0 && !hasOutage && !groups.some((group) => group.at_least);
}

/** True if a count reached its limit. A read-only shard makes `stalled` a lower bound for another reason. */
export function stoppedEarly({ groups = [], read_only_shards = [] }: ListProblemsResponse): boolean {
  return groups.some(({ kind, at_least }) => at_least && !(kind === "stalled" && read_only_shards.length));
}

/** A name for problems of which none is stuck. */
export function describeConcerns(groups: ProblemGroup[]): string {
  if (groups.some(({ kind }) => kind === "failed")) return "failures";
  return groups.some(({ kind }) => ITEM_KINDS.includes(kind)) ? "open items" : "long attempts";
}

/** True if the group has stuck executions. A long attempt may be healthy. */
export function isStuck({ kind, count }: ProblemGroup): boolean {
  return count > 0 && kind !== "long_attempt" && !FAILURE_KINDS.includes(kind);
}

/** The list filter for one cause of expected failures. No `problem` matches them. */
export function expectedFailureFilter({ workflow, problem: { error_code } }: ProblemCause, sinceMs?: number): Filter {
  const status = error_code === "TIMED_OUT" ? "TIMED_OUT" : "FAILED";
  return { status, workflow, ...(error_code && { error_code }), ...(sinceMs && { since: String(sinceMs) }) };
}
