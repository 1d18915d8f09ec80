// The effect ledgers of an execution and its descendants, arranged for display.

import type { LedgerEffect, LedgerItem, RunLedger } from "../../../lib/schemas";
import { href } from "../../../lib/url";

/** Stands for a text that the caller may not see. */
const HIDDEN = "(hidden)";

export interface ShownRun extends RunLedger {
  isLatest: boolean;
}

/** The open items of one execution, from all its runs. */
export interface ItemGroup {
  id: string;
  /** True if the execution can still receive a signal. */
  isUnfinished: boolean;
  rows: { run: ShownRun; item: LedgerItem }[];
}

/** Items of one execution that an operator has chosen. */
export interface ItemAction {
  kind: "settle" | "redeliver";
  id: string;
  items: LedgerItem[];
}

/** The runs of each execution, newest first. The executions keep their order. */
function byExecution(ledgers: RunLedger[]): ShownRun[][] {
  return [...new Set(ledgers.map(({ execution_id }) => execution_id))].map((id) =>
    ledgers
      .filter(({ execution_id }) => execution_id === id)
      .sort((a, b) => b.run - a.run)
      .map((run, index) => ({ ...run, isLatest: index === 0 })),
  );
}

export function openItems(ledgers: RunLedger[]): ItemGroup[] {
  return byExecution(ledgers)
    .map((runs) => ({
      id: runs[0].execution_id,
      isUnfinished: ["RUNNING", "PAUSED"].includes(runs[0].status),
      rows: runs.flatMap((run) => run.open_items.map((item) => ({ run, item }))),
    }))
    .filter(({ rows }) => rows.length > 0);
}

/** The runs that have anything to show besides their open items. */
export function runsWithRecords(ledgers: RunLedger[]): ShownRun[] {
  const hasRecords = (run: RunLedger) =>
    run.effects.length + run.signals.length + run.closed_items.length > 0 ||
    run.effects_omitted + run.signals_omitted + run.items_omitted > 0;
  return byExecution(ledgers).flat().filter(hasRecords);
}

/** The numbers of open items of an execution, and of its descendants. An expected failure needs no operator. */
export function countOpenItems(
  id: string,
  ledgers: RunLedger[],
  isExpectedFailure = false,
): { own: number; children: number } {
  const items = (runs: RunLedger[]) => runs.flatMap((run) => run.open_items);
  const own = items(ledgers.filter(({ execution_id }) => execution_id === id));
  const urgent = own.filter(({ kind }) => !isExpectedFailure || kind !== "failure");
  return { own: urgent.length, children: items(ledgers).length - own.length };
}

/** The executions that an effect has started or signalled. A signal's target can be hidden. */
export function receiverIds({ execution_ids }: LedgerEffect): string[] {
  return execution_ids.filter((id) => id !== HIDDEN);
}

/** The link to the effects of a run, with the details of a unit. */
export function runLink({ execution_id, run, isLatest }: ShownRun, unit?: string): string {
  return href(["executions", execution_id], { run: isLatest ? undefined : run, tab: "effects", unit });
}
