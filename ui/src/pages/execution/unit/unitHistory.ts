import { untrack } from "svelte";
import type { Resource } from "../../../lib/resource.svelte";
import type { HistoryEvent, HistoryPage, UnitSummary } from "../../../lib/schemas";
import type { Run } from "../run.svelte";
import { phasesFromEvents, unitRevision, type Phase } from "./phases";
import { unreadEvents } from "./unread";

const MAX_EVENTS = 5000;
const PAGE_SIZE = 1000;

export interface UnitHistory {
  phases: Phase[];
  /** True if the unit has too many events to read them all. */
  truncated: boolean;
}

/** The phases of one unit, whose key must not change. Each event is read once. */
export function watchUnitHistory(run: Run, current: () => UnitSummary): Resource<UnitHistory> {
  const events: HistoryEvent[] = [];

  async function load(signal: AbortSignal): Promise<UnitHistory> {
    const [unit, lastSeq] = untrack(() => [current(), run.explanation.last_seq] as const);
    let from: number | undefined = Math.max(unit.first_seq, (events.at(-1)?.seq ?? 0) + 1);
    const isBehind = () => unreadEvents(unit, events) > 0;
    while (from && isBehind() && events.length < MAX_EVENTS) {
      // Near the end of the run, one scan costs less than several requests.
      const limit: number = lastSeq - from < PAGE_SIZE ? PAGE_SIZE : Math.min(PAGE_SIZE, unreadEvents(unit, events));
      const page: HistoryPage = await run.get("history", { unit: unit.key, from, limit, omit_payloads: true }, signal);
      signal.throwIfAborted();
      events.push(...(page.events ?? []));
      from = page.next;
    }
    return { phases: phasesFromEvents(events), truncated: from !== undefined && isBehind() };
  }

  return run.watch(load, () => unitRevision(current()));
}
