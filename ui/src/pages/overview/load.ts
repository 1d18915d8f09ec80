import { get } from "../../lib/api";
import type { Filter } from "../executions/filter";
import type { Count, ExecutionPage } from "../executions/types";
import type { Problems } from "./types";

const LATEST = 8;

export async function loadOverview(workflow: string | undefined, periodMs: number | undefined, signal: AbortSignal) {
  const scope: Filter = workflow ? { workflow } : {};
  const failedSinceMs = periodMs && Date.now() - periodMs;
  const [problems, stuck, unfinished, newest] = await Promise.all([
    get<Problems>("problems", { ...scope, failed_since_ms: failedSinceMs }, signal),
    // An execution can be in several groups, so their sum would be too high.
    get<Count>("executions:count", { ...scope, problem: "stuck" }, signal),
    get<Count>("executions:count", { ...scope, statuses: "RUNNING,PAUSED" }, signal),
    get<ExecutionPage>("executions", { ...scope, limit: LATEST }, signal),
  ]);
  const latest = newest.executions ?? [];
  const isEmpty = !workflow && !latest.length && !newest.next_cursor;
  return { scope, failedSinceMs, problems, stuck, unfinished, latest, isEmpty };
}
