// Searches the history by text. The node filters only by the exact key of a unit.

import type { HistoryEvent, HistoryPage } from "../../../lib/schemas";
import type { Run } from "../run.svelte";
import { describeEvent } from "./events";

/** Maximum number of events that one search reads. */
export const MAX_SCANNED = 10_000;
const PAGE_SIZE = 1000;

export type Matches = Pick<HistoryPage, "events" | "next">;

/** The events whose type, unit and details have all words of `filter`. `next` is where to continue. */
export async function findEvents(
  run: Run,
  { filter, from, limit }: { filter: string; from: number; limit: number },
  signal: AbortSignal,
): Promise<Matches> {
  const words = filter.toLowerCase().split(/\s+/);
  const events: HistoryEvent[] = [];
  let next: number | undefined = from;
  while (next && next < from + MAX_SCANNED) {
    const page: HistoryPage = await run.get("history", { from: next, limit: PAGE_SIZE, omit_payloads: true }, signal);
    for (const event of page.events) {
      const text = [event.type, event.step, describeEvent(event, Infinity)].join(" ").toLowerCase();
      if (!words.every((word) => text.includes(word))) continue;
      if (events.length === limit) return { events, next: event.seq };
      events.push(event);
    }
    next = page.next;
  }
  return { events, next };
}
