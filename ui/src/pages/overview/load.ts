import { get } from "../../lib/api";
import { asLowerBound, unavailableShards } from "../../lib/partial";
import type { Counted, Executions, ListProblemsResponse } from "../../lib/schemas";
import type { Filter } from "../executions/filter";

const LATEST = 8;

export async function loadOverview(workflow: string | undefined, periodMs: number | undefined, signal: AbortSignal) {
  const scope: Filter = workflow ? { workflow } : {};
  const query = { ...scope, partial: true };
  const failedSinceMs = periodMs && Date.now() - periodMs;
  const [problems, stuck, unfinished, newest] = await Promise.all([
    get<ListProblemsResponse>("problems", { ...query, failed_since_ms: failedSinceMs }, signal),
    // An execution can be in several groups, so their sum would be too high.
    get<Counted>("executions:count", { ...query, problem: "stuck" }, signal).then(asLowerBound),
    get<Counted>("executions:count", { ...query, statuses: "RUNNING,PAUSED" }, signal).then(asLowerBound),
    get<Executions>("executions", { ...query, limit: LATEST }, signal),
  ]);
  const latest = newest.executions ?? [];
  const unavailable = unavailableShards(problems, stuck, unfinished, newest);
  const isEmpty = !workflow && !latest.length && !newest.next_cursor && !unavailable.length;
  return {
    scope,
    failedSinceMs,
    problems: { ...problems, unavailable_shards: unavailable },
    stuck,
    unfinished,
    latest,
    isEmpty,
  };
}
