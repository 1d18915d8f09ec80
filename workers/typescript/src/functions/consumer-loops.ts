// Judges from the source text whether a consumer waits in the middle of an item, or has only passed a gate.
//
//   for (;;) {                                await isOpen;
//     const item = await queue.get();         for (;;) {
//     await isApproved;   // an item            const item = await queue.get();   // idle
//     await book(item);                         await book(item);
//   }                                         }
import { closingBracket, endOfFunction, MAX_CACHED, readSource, withoutLiterals } from "./source-syntax.js";

const PLACE = /^((.*):(\d+):(\d+)):(\d+)$/;
const LOOP = /(?<![\w$.])(?:(?:for(?:\s+await)?|while)\s*\(|do\s*\{)/g;

const verdicts = new Map<string, boolean>();

/**
 * True if code that was woken at `origin` has not finished that work at `place`. Both come from `placeOfHook`. They
 * must be in one function, and `place` in no loop of its own. Without the source, there is no such loop.
 */
export function isInItem(origin: string, place: string): boolean {
  const key = `${origin} ${place}`;
  const verdict = verdicts.get(key) ?? judge(origin, place);
  if (verdicts.size < MAX_CACHED) verdicts.set(key, verdict);
  return verdict;
}

function judge(origin: string, place: string): boolean {
  const [, beginning, file = "", line, column, offset] = PLACE.exec(place) ?? [];
  const [, originBeginning, , , , originOffset] = PLACE.exec(origin) ?? [];
  if (!beginning || beginning !== originBeginning) return false;
  const source = readSource(file);
  const linesBefore = source.split("\n").slice(0, Number(line) - 1);
  const start = linesBefore.reduce((sum, it) => sum + it.length + 1, Number(column) - 1);
  const indexOf = (position?: string): number => withoutLiterals(source.slice(start, Number(position))).length;
  const text = withoutLiterals(source.slice(start));
  const loop = outermostLoop(text, indexOf(offset));
  if (!loop) return true;
  const [first, end] = loop;
  // A loop with a single `await` only checks a condition again.
  const awaits = text.slice(first, end).match(/\bawait\b/g) ?? [];
  return awaits.length < 2 || (first <= indexOf(originOffset) && indexOf(originOffset) < end);
}

function outermostLoop(text: string, index: number): [start: number, end: number] | undefined {
  for (const { 0: head, index: start } of text.slice(0, index).matchAll(LOOP)) {
    const endOfHead = closingBracket(text, start + head.length - 1);
    const end = endOfFunction(text, endOfHead + 1);
    if (index < end) return [start, end];
  }
  return undefined;
}
