import { get } from "../../lib/api";
import { unavailableShards } from "../../lib/partial";
import type { Executions, Summary } from "../../lib/schemas";

const PAGE_SIZE = 50;
const MAX_REQUESTS = 5;

/** Loads a page. A request scans a limited number of rows, so a page of rare matches can take several. */
export async function loadPage(
  query: Record<string, string | undefined>,
  signal: AbortSignal,
): Promise<Omit<Executions, "as_of_ms">> {
  const executions: Summary[] = [];
  const pages: Executions[] = [];
  let { cursor } = query;
  for (let requests = 0; requests < MAX_REQUESTS && executions.length < PAGE_SIZE; requests++) {
    const limit = PAGE_SIZE - executions.length;
    const page: Executions = await get("executions", { ...query, explain: true, partial: true, limit, cursor }, signal);
    executions.push(...(page.executions ?? []));
    pages.push(page);
    cursor = page.next_cursor;
    if (!cursor) break;
  }
  return { executions, next_cursor: cursor, unavailable_shards: unavailableShards(...pages) };
}
