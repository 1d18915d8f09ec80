// Keeps the steps of a `finally` from running while a bug unwinds the code.
//
// Such a step would be recorded before the steps that the corrected code requests, so no fix could be redriven.
// JavaScript does not show an exception in flight. So before a step of a `finally` is added, a trial replay gives it
// null. If the code then throws an error that is older than this null, that error fails the activation at once.
import { isError } from "../errors.js";
import { isOwnStep } from "./journal.js";
import type { Entry, StepRecord } from "./protocol.js";
import type { Replay } from "./replay.js";
import { applicationFrames } from "./source-line.js";
import { closingBracket, readSource, withoutLiterals } from "./source-syntax.js";
import type { Step } from "./step.js";

/** Bound the copy of the journal, and the work of one activation. */
const MAX_RECORDS = 500;
const MAX_CHARS = 256 << 10;
const MAX_TURNS = 20_000;
const MAX_ROUNDS = 20;
const MAX_CACHED_NAMES = 10_000;
const CHECKS_PER_NAME = 100;

/** The first and last line of each `finally`, by file. */
const finallyLines = new Map<string, [number, number][]>();
/** The remaining checks for each name of a function. Stack traces are too slow to take one for every step. */
const checksLeft = new Map<string, number>();

/** True if the calling code is inside a `finally` block or callback. A name that never is soon goes unchecked. */
export function isInFinally({ definition }: Replay, name: string): boolean {
  const id = `${definition.name}@${definition.version}.${name}`;
  const left = checksLeft.get(id) ?? (checksLeft.size < MAX_CACHED_NAMES ? CHECKS_PER_NAME : 0);
  if (left === 0) return false;
  const isInside = applicationFrames().some(({ file, number }) =>
    linesOf(file).some(([first, last]) => number >= first && number <= last),
  );
  checksLeft.set(id, isInside ? Infinity : left - 1);
  return isInside;
}

function linesOf(file: string): [number, number][] {
  let lines = finallyLines.get(file);
  if (lines) return lines;
  const source = readSource(file);
  const text = source.includes("finally") ? withoutLiterals(source) : "";
  const newlines = (from: number, to: number): number => text.slice(from, to).split("\n").length - 1;
  let [position, line] = [0, 1];
  lines = [...text.matchAll(/\bfinally\s*[({]/g)].map(({ index, 0: { length } }) => {
    line += newlines(position, index);
    position = index;
    return [line, line + newlines(index, closingBracket(text, index + length - 1))];
  });
  finallyLines.set(file, lines);
  return lines;
}

export class Lookahead {
  /** It takes all turns of the activation until it ends. */
  current?: { replay: Replay; rounds: number };
  readonly #records = new Map<string, StepRecord>();
  #chars = 0;
  #lastSeq = 0;
  #turns = 0;
  #stackTraceLimit = 0;

  constructor(
    records: readonly StepRecord[],
    private readonly createReplay: (records: readonly StepRecord[]) => Replay,
  ) {
    for (const record of records) this.#store(record);
  }

  get isUsable(): boolean {
    return this.#chars <= MAX_CHARS && this.#turns <= MAX_TURNS;
  }

  onEntry({ action, step = "", spec, payload }: Entry): void {
    if (action === "add") this.#store({ step, spec, seq: 0, payload: isOwnStep(step) ? payload : undefined });
    const record = action === "cancel" && this.#records.get(step);
    if (record && record.isRevocable) this.#store({ step, spec: record.spec, seq: 0 });
  }

  /** The `seq` of an inline step's output may be a guess, so the order of delivery replaces it. */
  onResult(result: StepRecord): void {
    const record = this.#records.get(result.step);
    if (!record?.seq && Number.isInteger(result.seq))
      this.#store({ ...result, spec: record?.spec, seq: this.#lastSeq + 1 });
  }

  /** Returns false if none of these new steps needs a trial. */
  begin(added: Step[]): boolean {
    const steps = added.filter(({ isCleanup }) => isCleanup);
    if (steps.length === 0 || !this.isUsable) return false;
    for (const step of steps) step.isCleanup = false;
    this.current = { replay: this.createReplay([...this.#records.values()]), rounds: 0 };
    return true;
  }

  beginTurn(): void {
    const { replay, rounds } = this.current!;
    this.#turns++;
    this.#stackTraceLimit = Error.stackTraceLimit;
    // An error that a null has caused then has no frames.
    if (rounds > 0) Reflect.set(Error, "stackTraceLimit", 0);
    replay.beginTurn();
  }

  /** Returns the bug, if the trial has ended with one. */
  endTurn(): Error | undefined {
    Reflect.set(Error, "stackTraceLimit", this.#stackTraceLimit);
    const current = this.current!;
    const { replay } = current;
    replay.endTurn();
    if (replay.hasTurn) return undefined;
    const steps = replay.outbox
      .added()
      .filter((step) => step.isCleanup && replay.open.get(step.key) && !step.hasResult);
    if (replay.failure || steps.length === 0 || current.rounds === MAX_ROUNDS) {
      this.current = undefined;
      const { bug } = replay;
      return current.rounds > 0 && isError(bug) && /\n\s+at /.test(String(bug.stack)) ? bug : undefined;
    }
    current.rounds++;
    for (const step of steps) {
      step.isSkipped = true;
      replay.receive({ step: step.key, seq: Infinity });
    }
    return undefined;
  }

  #store(record: StepRecord): void {
    this.#chars += this.#records.size < MAX_RECORDS ? (record.payload?.length ?? 0) : Infinity;
    if (!this.isUsable) return this.#records.clear();
    this.#records.set(record.step, record);
    this.#lastSeq = Math.max(this.#lastSeq, record.seq);
  }
}
