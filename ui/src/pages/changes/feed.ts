// The newest part of the change feed.

import { ApiError, send } from "../../lib/api";
import { plural } from "../../lib/format";
import type { ExecutionChange, ReadChangesResponse } from "../../lib/schemas";

export const MAX_ROWS = 100;

export interface Feed extends ReadChangesResponse {
  /** Newest first. */
  changes: ExecutionChange[];
  /** True if a cursor has expired, so that changes are missing. */
  hasGap?: boolean;
}

/** Adds the next page to a feed. Without one, it begins now. It does not wait, because tabs share few connections. */
export async function advance(feed: Feed | undefined, filter: object): Promise<Feed> {
  const read = (cursor?: string) =>
    send<ReadChangesResponse>("POST", "changes:read", { ...filter, cursor, limit: 1000 });
  let hasGap = feed?.hasGap;
  const page = await read(feed?.cursor).catch((error) => {
    if (!(error instanceof ApiError && error.code === "CURSOR_EXPIRED")) throw error;
    hasGap = true;
    return read();
  });
  // A page is in order only per execution. The sort is stable, so changes with the same time keep that order.
  const changes = [...(page.changes ?? []).toReversed(), ...(feed?.changes ?? [])].sort(
    (a, b) => b.time_ms - a.time_ms,
  );
  return { ...page, changes: changes.slice(0, MAX_ROWS), hasGap };
}

/** The status to show for a change, and its details. */
export function describeChange(change: ExecutionChange): { status: string; label?: string; details?: string } {
  const { kind, status = kind, attention, error_code, expected_failure, open_items, item_kinds } = change;
  if (kind === "status") return { status: expected_failure ? "expected_failure" : status, details: error_code };
  if (kind === "attention")
    return attention ? { status: "suspended" } : { status, details: "No step is suspended any more" };
  if (kind === "version") return { status: "changed", label: "Migrated" };
  if (kind !== "open_items") return { status: kind };
  if (!open_items) return { status: "settled", label: "No open items" };
  return { status: "warning", label: plural(open_items, "open item"), details: item_kinds?.join(", ") };
}
