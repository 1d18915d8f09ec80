// The rows of the timeline. A list of units is one entry, however many rows it has.

import type { Step } from "../../../graph/document";
import type { StepSummary, UnitSummary } from "../../../lib/schemas";
import { COMPENSATE, parentOf } from "../keys";
import { isRoutineActivation, unitCount } from "../steps";
import type { Title } from "./tree";

export const ORDERED_PAGE_SIZE = 200;

export type Entry = { id: string; size: number; depth: number } & (
  | { kind: "step"; step: StepSummary }
  | { kind: "unit"; unit: UnitSummary; title?: Title }
  | { kind: "units" }
  | { kind: "heading" }
);

export interface Row {
  entry: Entry;
  /** The position in the entry. */
  offset: number;
  /** The position in the timeline. */
  index: number;
}

/** The id of a list of units: its search parameters, as JSON. */
export function listId(query: { step?: string; prefix?: string; chronological?: boolean }): string {
  return JSON.stringify(query);
}

/** True if the run has a function or a loop of several steps, and no fan-out that would fill a page. */
export function readsBestInOrder(steps: StepSummary[], definitions: Map<string, Step>): boolean {
  const isSequence = (step?: Step) => step?.function || (step?.repeat && step.steps);
  const isLargeFanOut = (step: StepSummary) =>
    step.unit && definitions.get(step.step)?.for && unitCount(step) + (step.not_started ?? 0) > ORDERED_PAGE_SIZE;
  return steps.some(({ step }) => isSequence(definitions.get(step))) && !steps.some(isLargeFanOut);
}

/** Steps below their containers, the units of `opened` steps, and then the compensations. */
export function buildEntries(steps: StepSummary[], opened: ReadonlySet<string>): Entry[] {
  const children = new Map<string, StepSummary[]>(steps.map(({ step }) => [step, []]));
  const roots: StepSummary[] = [];
  let compensations = 0;
  for (const step of steps) {
    if (step.unit && isRoutineActivation(step.unit)) continue;
    if (step.step.startsWith(COMPENSATE)) compensations += unitCount(step);
    else ((parentOf(step.step) && children.get(parentOf(step.step))) || roots).push(step);
  }
  const entries: Entry[] = [];
  const add = (step: StepSummary, depth: number) => {
    entries.push({ kind: "step", id: step.step, size: 1, depth, step });
    if (opened.has(step.step))
      entries.push({ kind: "units", id: listId({ step: step.step }), size: unitCount(step), depth: depth + 1 });
    for (const child of children.get(step.step) ?? []) add(child, depth + 1);
  };
  for (const root of roots) add(root, 0);
  if (compensations) {
    entries.push({ kind: "heading", id: COMPENSATE, size: 1, depth: 0 });
    entries.push({
      kind: "units",
      id: listId({ prefix: COMPENSATE, chronological: true }),
      size: compensations,
      depth: 0,
    });
  }
  return entries;
}

export function rowCount(entries: Entry[]): number {
  return entries.reduce((sum, { size }) => sum + size, 0);
}

/** The rows from `start` up to, but not including, `end`. */
export function sliceRows(entries: Entry[], start: number, end: number): Row[] {
  const rows: Row[] = [];
  let first = 0;
  for (const entry of entries) {
    for (let index = Math.max(start, first); index < Math.min(end, first + entry.size); index++) {
      rows.push({ entry, offset: index - first, index });
    }
    first += entry.size;
  }
  return rows;
}
