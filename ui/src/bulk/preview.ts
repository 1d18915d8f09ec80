// The dry run of a bulk action. It fixes the ids that the batch acts on.
import { ApiError, get, send } from "../lib/api";
import type { BatchPrediction, BatchStarted, Executions } from "../lib/schemas";
import { session } from "../lib/session.svelte";
import { withWorkflow, type Filter } from "../pages/executions/filter";
import type { BulkAction } from "./actions";
import { sampleReruns, type RerunSample } from "./rerunSample";

export interface BulkRequest {
  action: BulkAction;
  /**
   * `task` keeps only the executions in which the filter's problem concerns that task. With `ids`, the filter is that of
   * the list in which they were selected.
   */
  target: { filter: Filter; task?: string } | { ids: string[]; filter?: Filter };
  /** Initial choice for a cancellation. */
  force?: boolean;
  /** The workflow of all the executions, if it is known although no filter names it. */
  workflow?: string;
  /** Initial choice for a migration. */
  version?: string;
}

export interface Preview {
  execution_ids?: string[];
  total: number;
  at_least?: boolean;
  warnings?: string[];
}

export type Prediction = BatchPrediction & { reruns?: RerunSample };

export const MAX_IDS = 10_000;
const MAX_PAGES = 100;

/** The workflow that all rows have, if there is one. */
export function commonWorkflow(rows: { workflow: string }[]): string | undefined {
  return rows.every(({ workflow }) => workflow === rows[0].workflow) ? rows.at(0)?.workflow : undefined;
}

export async function dryRun({ action, target, workflow }: BulkRequest): Promise<Preview> {
  const { filter } = target;
  if (!("ids" in target) && action !== "migrate") {
    // A batch filter cannot express a task, nor the set of workflows that a scoped caller sees. A list can.
    const needsScope = !target.filter.workflow && !session.caller?.workflows?.includes("*");
    if (target.task || needsScope) {
      const listed = await listMatches(target.filter, target.task);
      if (action !== "delete" || !listed.execution_ids?.length) return listed;
      // A list lacks the warnings about a deletion.
      const { warnings } = await dryRun({ action, target: { ids: listed.execution_ids.slice(0, 1), filter } });
      return { ...listed, warnings };
    }
  }
  return send<Preview>("POST", "executions:batch", {
    ...("ids" in target && { execution_ids: target.ids }),
    filter,
    // The API requires a signal name, a step or a version, although the matches do not depend on it.
    ...(action === "signal" && { signal: "preview" }),
    ...(action === "retain" && { for_ms: 1 }),
    ...(action === "rerun" && { from_step: "preview" }),
    ...(action === "migrate" && { version: "latest", filter: withWorkflow(filter, workflow) }),
    action,
    dry_run: true,
    list_ids: true,
  });
}

/** False before cluster format 6. A dry run tells this even to a caller who may not read the format. */
export async function clusterCanSkip(action: BulkAction, id: string): Promise<boolean> {
  const body = { action, execution_ids: [id], on_repeat: "skip", ...(action === "rerun" && { from_step: "preview" }) };
  try {
    await send("POST", "executions:batch", { ...body, dry_run: true });
    return true;
  } catch (error) {
    if (error instanceof ApiError && error.code === "CLUSTER_FORMAT") return false;
    throw error;
  }
}

/** The refusals that a batch request would meet, and the work that a rerun would repeat. */
export async function predict(
  request: { action: BulkAction; execution_ids: string[]; from_step?: string; version?: string },
  signal: AbortSignal,
): Promise<Prediction | undefined> {
  const { action, execution_ids, from_step, version } = request;
  const body = { ...request, dry_run: true, predict: true };
  const { prediction } = await send<BatchStarted>("POST", "executions:batch", body);
  if (!prediction || action !== "rerun") return prediction;
  const refused = refusedIds(prediction);
  const accepted = execution_ids.filter((id) => !refused.includes(id));
  return { ...prediction, reruns: await sampleReruns(accepted, { from_step, version }, signal) };
}

export function refusedIds({ refusals }: BatchPrediction): string[] {
  return refusals.flatMap((group) => group.execution_ids);
}

async function listMatches(filter: Filter, task: string | undefined): Promise<Preview> {
  const ids: string[] = [];
  let cursor: string | undefined;
  for (let pages = 0; pages < MAX_PAGES; pages++) {
    const page: Executions = await get("executions", { ...filter, limit: 1000, cursor });
    for (const { execution_id, problems = [] } of page.executions ?? []) {
      const hasTask = problems.some(({ kind, task_name }) => kind === filter.problem && task_name === task);
      if (!task || hasTask) ids.push(execution_id);
    }
    cursor = page.next_cursor;
    if (!cursor || ids.length > MAX_IDS) break;
  }
  return { execution_ids: ids.slice(0, MAX_IDS), total: ids.length, at_least: cursor !== undefined };
}
