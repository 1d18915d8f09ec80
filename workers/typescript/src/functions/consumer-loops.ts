// Judges from the source text whether a consumer waits in the middle of an item, or for its queue.
//
//   for (;;) {                                await isOpen;
//     const item = await queue.get();         for (;;) {
//     await isApproved;   // an item            const item = await queue.get();   // idle
//     await book(item);                         await book(item);
//   }                                         }
import { closingBracket, endOfExpression, endOfFunction, MAX_CACHED } from "./source-syntax.js";
import { readSource, scopeAround, VARIABLES, variablesIn, withoutBodies, withoutLiterals } from "./source-syntax.js";
import { functionNamed, reachesOutside } from "./source-text.js";

const PLACE = /^((.*):(\d+):(\d+)):(\d+)$/;
const LOOP = /(?<![\w$.])(?:(?:for(?:\s+await)?|while)\s*\(|do\s*\{)/g;
const REMOVAL = /\.(?:shift|pop|splice|delete)\(|\bfor\s+await\s*\([^]*\bof\b[^]*\)/;
/** A call whose result is assigned or passed on. */
const USED_CALL = /(?:(?<![=!<>])=|,|[\w$](?<!\b(?:if|while))\()\s*(await\s+)?([\w$.#]+)\(([^()]*)/g;
/** Standard globals, methods that compute, locks, and the steps of a context with any name. */
const NO_TAKE = new RegExp(
  String.raw`^(?:[A-Z]|async$)|\b(?:ctx|context)\.|\.(?:map|flatMap|filter|reduce|some|every|includes|has|join|` +
    String.raw`concat|to[A-Z]\w+|acquire|lock|step|call|now|scope|race|waitForSignal|receiveSignal)$`,
);
const CONTEXT = /\b(?:ctx|context)\b/;
/** An iteration, a pattern, an index, or a counter that goes down. */
const READ = /(?:\bof|\]\s*=|--)\s*[\w$.#]+|[\w$.#]+(?=\[|--|\s*-=)/g;

/** The way in which code gets its item. */
export interface Take {
  /** It removes an entry from a collection, or gets a value from code that may do so. */
  removes: boolean;
  /** The expressions and functions through which it may read an entry. */
  reads: string[];
}

const verdicts = new Map<string, boolean>();
const takes = new Map<string, Take | undefined>();
const loops = new Map<string, string | undefined>();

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

/** Identifies the outermost loop around this place in its function, if there is one. */
export function loopAt(place: string): string | undefined {
  if (loops.has(place) || !PLACE.test(place)) return loops.get(place);
  const [text, index] = locate(place);
  const loop = outermostLoop(text, index);
  const id = loop && `${PLACE.exec(place)![1]}:${loop[0]}`;
  if (loops.size < MAX_CACHED) loops.set(place, id);
  return id;
}

/** Defined if the code that waits at this place may have taken an item, in this iteration of its outermost loop. */
export function takeAt(place: string): Take | undefined {
  if (takes.has(place)) return takes.get(place);
  if (!PLACE.test(place)) return undefined;
  const [text, index, head] = locate(place);
  const take = takeIn(textBeforeWait(text, index), scopesAround(head + text, head.length + index));
  if (takes.size < MAX_CACHED) takes.set(place, take);
  return take;
}

/**
 * Defined if this code may take an item. A call removes none if the text shows that its value comes from steps.
 * The `scopes` around the code may declare the functions that it calls.
 */
export function takeIn(code: string, scopes: string[] = []): Take | undefined {
  const text = withoutBodies(withoutLiterals(code));
  let removes = REMOVAL.test(text);
  const reads: string[] = text.match(READ) ?? [];
  for (const [, isAwaited, callee = "", given = ""] of text.matchAll(USED_CALL)) {
    const getsContext = CONTEXT.test(given);
    if (NO_TAKE.test(callee) || (getsContext && !isAwaited)) continue;
    const source = callee.includes(".") ? stepResult(callee.split(".")[0]!, text) : stepFunction(callee, scopes);
    removes ||= !source && !getsContext && (!!isAwaited || callee.includes("."));
    reads.push(`${callee}(${given})`, source ?? "");
  }
  return removes || reads.length > 0 ? { removes, reads } : undefined;
}

/** The declaration of a variable that has the result of a step, if the text only uses its members. */
function stepResult(name: string, text: string): string | undefined {
  const declaration = new RegExp(String.raw`\bconst ${RegExp.escape(name)} = await (?:ctx|context)\.`);
  return bindings(name, text) === 1 ? declaration.exec(text)?.[0] : undefined;
}

/** The text of a function that only requests steps and computes with their results, if its scope only calls it. */
function stepFunction(name: string, scopes: string[]): string | undefined {
  const around = scopes.find((it) => bindings(name, it) > 0) ?? "";
  const code = bindings(name, around) === 1 ? functionNamed(around, name) : undefined;
  if (!code || reachesOutside(code) || code.match(READ)) return undefined;
  // A declaration in an inner block is not visible at the call.
  return scopeAround(around, around.indexOf(code))[0] === 0 ? code : undefined;
}

/** The number of uses of a name that may declare, replace or share its value: all but calls and members. */
function bindings(name: string, text: string): number {
  const escaped = RegExp.escape(name);
  const binding = new RegExp(String.raw`\bfunction[\s*]+${escaped}\s*\(|(?<![\w$]|[^.]\.)${escaped}(?![\w$.(])`, "g");
  return text.match(binding)?.length ?? 0;
}

/** The blocks around an index, nearest first, without the file itself. */
function scopesAround(text: string, index: number): string[] {
  const [start, end] = scopeAround(text, index);
  return start > 0 ? [text.slice(start, end), ...scopesAround(text, start)] : [];
}

/** The code that has run in this iteration when it blocks at the position. It is empty at an empty queue. */
function textBeforeWait(text: string, position: number): string {
  // V8 reports a position in the operand, or the beginning of the statement.
  const operand = /\bawait\b(?:(?!\bawait\b)[^;])*$/.exec(text.slice(0, position));
  const index = operand?.index ?? position + Math.max(text.slice(position).search(/\bawait\b/), 0);
  if (/\bfor\s*$/.test(text.slice(0, index))) return "";
  const start = outermostLoop(text, index)?.[0] ?? text.search(/=>|\)\s*\{/) + 1;
  const before = withoutFinishedLoops(text.slice(start, index));
  const end = endOfExpression(text, index);
  const [, callee = "", given = ""] = /^await\s+([^(]*)(\([^]*)?/.exec(text.slice(index, end)) ?? [];
  // The code has found no item, as in `if (!item) { await filled; continue; }`.
  const isAlternative = /\belse[\s{]*$/.test(before) || /^[\s;}]*(?:continue|else)\b/.test(text.slice(end));
  const locals = [...before.matchAll(new RegExp(VARIABLES, "g"))].flatMap(([, names]) => variablesIn(names!));
  const usesItem = REMOVAL.test(given) || variablesIn(callee + given).some((name) => locals.includes(name));
  if (isAlternative && !usesItem) return "";
  // The members of a race are still waiting.
  return /\.(?:race|any)$/.test(callee) ? before : `${before};${callee.endsWith(".step") ? "_.step" : "_"}${given}`;
}

/** A loop with an `await` has finished its items. */
function withoutFinishedLoops(text: string): string {
  for (const { 0: head, index: start } of text.matchAll(LOOP)) {
    const end = endOfFunction(text, closingBracket(text, start + head.length - 1) + 1);
    const isFinished = end < text.length && /\bawait\b/.test(text.slice(start, end));
    if (isFinished) return text.slice(0, start) + withoutFinishedLoops(text.slice(end));
  }
  return text;
}

/** The text from the beginning of the function on, the index of the place in it, and the text before it. */
function locate(place: string): [text: string, index: number, head: string] {
  const [, , file = "", line, column, offset] = PLACE.exec(place)!;
  const source = readSource(file);
  const linesBefore = source.split("\n").slice(0, Number(line) - 1);
  const start = linesBefore.reduce((sum, it) => sum + it.length + 1, Number(column) - 1);
  const index = withoutLiterals(source.slice(start, Number(offset))).length;
  return [withoutLiterals(source.slice(start)), index, withoutLiterals(source.slice(0, start))];
}

function judge(origin: string, place: string): boolean {
  const beginning = PLACE.exec(place)?.[1];
  if (!beginning || beginning !== PLACE.exec(origin)?.[1]) return false;
  const [text, index] = locate(place);
  const [, originIndex] = locate(origin);
  const loop = outermostLoop(text, index);
  if (!loop) return true;
  const [first, end] = loop;
  // A loop with a single `await` only checks a condition again.
  const awaits = text.slice(first, end).match(/\bawait\b/g) ?? [];
  return awaits.length < 2 || (first <= originIndex && originIndex < end);
}

function outermostLoop(text: string, index: number): [start: number, end: number] | undefined {
  for (const { 0: head, index: start } of text.slice(0, index).matchAll(LOOP)) {
    const endOfHead = closingBracket(text, start + head.length - 1);
    const end = endOfFunction(text, endOfHead + 1);
    if (index < end) return [start, end];
  }
  return undefined;
}
