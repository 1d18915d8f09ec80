// Pages of units for the visible rows.

import type { SearchUnitsResponse, UnitSummary } from "../../../lib/schemas";
import type { Run } from "../run.svelte";
import type { Row } from "./rows";

const PAGE_SIZE = 100;

/** Pages by their search parameters, as JSON. */
export type Pages = Map<string, SearchUnitsResponse>;

function pageId({ entry, offset }: Row): string {
  return JSON.stringify({ ...JSON.parse(entry.id), offset: offset - (offset % PAGE_SIZE), limit: PAGE_SIZE });
}

/** The pages that `rows` need, as one text, which stays equal while scrolling within them. */
export function neededPages(rows: Row[]): string {
  return [...new Set(rows.filter(({ entry }) => entry.kind === "units").map(pageId))].join("\n");
}

export async function loadPages(run: Run, needed: string, signal: AbortSignal): Promise<Pages> {
  const load = async (id: string) =>
    [id, await run.get<SearchUnitsResponse>("units:search", JSON.parse(id), signal)] as const;
  return new Map(await Promise.all(needed.split("\n").filter(Boolean).map(load)));
}

export function unitAt(pages: Pages | undefined, row: Row): UnitSummary | undefined {
  return pages?.get(pageId(row))?.units?.[row.offset % PAGE_SIZE];
}
