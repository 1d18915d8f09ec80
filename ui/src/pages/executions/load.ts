import { get } from "../../lib/api";
import { unavailableShards } from "../../lib/partial";
import type { Executions, Summary } from "../../lib/schemas";
import { ANY_ATTRIBUTE, type Filter } from "./filter";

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

/** False also if the request fails. An older node refuses a filter that it does not know. */
export async function hasMatch(filter: Filter, signal?: AbortSignal): Promise<boolean> {
  const page = await get<Executions>("executions", { ...filter, partial: true, limit: 1 }, signal).catch(
    () => undefined,
  );
  return Boolean(page?.executions?.length);
}

/** The filter for a search text: a prefix of ids, unless only an attribute matches. */
export async function searchFilter(text: string): Promise<Filter> {
  const [byId, byAttribute] = [{ id_prefix: text }, { [ANY_ATTRIBUTE]: text }];
  return (await hasMatch(byAttribute)) && !(await hasMatch(byId)) ? byAttribute : byId;
}
