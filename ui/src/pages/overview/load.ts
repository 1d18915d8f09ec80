import { get } from "../../lib/api";
import type { Counted, Executions, ListProblemsResponse } from "../../lib/schemas";
import type { Filter } from "../executions/filter";

const LATEST = 8;

export async function loadOverview(workflow: string | undefined, periodMs: number | undefined, signal: AbortSignal) {
  const scope: Filter = workflow ? { workflow } : {};
  const failedSinceMs = periodMs && Date.now() - periodMs;
  const [problems, stuck, unfinished, newest] = await Promise.all([
    get<ListProblemsResponse>("problems", { ...scope, failed_since_ms: failedSinceMs }, signal),
    // An execution can be in several groups, so their sum would be too high.
    get<Counted>("executions:count", { ...scope, problem: "stuck" }, signal),
    get<Counted>("executions:count", { ...scope, statuses: "RUNNING,PAUSED" }, signal),
    get<Executions>("executions", { ...scope, limit: LATEST }, signal),
  ]);
  const latest = newest.executions ?? [];
  const isEmpty = !workflow && !latest.length && !newest.next_cursor;
  return { scope, failedSinceMs, problems, stuck, unfinished, latest, isEmpty };
}
