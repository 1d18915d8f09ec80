// Lists a signal as unhandled, if a listener has only put it into a variable that `continueAsNew` leaves behind.
//
// It does not go back to the buffer: no trial can tell an unread cancel flag from a purchase that the listener has
// declined. This concerns the signals that have arrived since the last step began. They are listed if trial replays
// show that they may have come too late:
//
// - Without them, the code continues with the same input.
// - It also does if they arrive after the other signals. So none has overwritten them.
// - It acts differently if they arrive earlier. Otherwise it may have read them, without a need to act.
//
// Such trials also find an input that the code has copied before a busy listener has changed it.
import { attempt } from "../errors.js";
import { stringify } from "../json.js";
import { BLOCKS, isOwnStep } from "./journal.js";
import { taskOf } from "./listeners.js";
import { SKIPPED } from "./outbox.js";
import type { StepRecord } from "./protocol.js";
import type { Replay } from "./replay.js";
import { functionAt, writesOuterVariable } from "./source-text.js";
import type { Step } from "./step.js";

const WAITS = ["await", "sleep", "sleep_until"];
/** Bounds the copy of the journal. */
const MAX_CHARS = 4 << 20;
const RECORD_CHARS = 400;

/** In a trial, some signals are missing, or arrive just after the result with the `seq` `after`. */
interface Variation {
  omitted?: Step[];
  moved?: Step[];
  after?: number;
}

/** Yields trials, and learns whether the code has done the same in them. */
type Search<T> = Generator<Variation, T, boolean>;

/** An input of `continueAsNew` that is not a function. */
interface PlainInput {
  json?: string;
  source: string;
  /** The step whose result has led to the call. */
  cause?: Step;
  /** The code of a listener that has gone on since then seems to change an outer variable. */
  hasWriter: boolean;
}

export class CarryOver {
  /** It takes all turns of the activation until it ends. */
  trial?: Replay;
  /** The input with which the code has continued as new. */
  nextInput?: string;
  readonly #records = new Map<string, StepRecord>();
  #chars = 0;
  #waits: Step[] = [];
  readonly #unread: Step[] = [];
  /** The last step, if its body has no input. A trial cannot see what that reads. */
  #closure?: Step;
  #lastSeq = 0;
  /** The code must get this far in the current trial. */
  #neededSeq = 0;
  #search?: Search<void>;
  /** The input with which the code has continued as new in the last trial. */
  #trialInput?: string;
  /** The steps that were open at the end of the last trial. */
  #trialSteps = "";
  #omitted: Step[] = [];
  #last?: Step;
  #plain?: PlainInput;

  constructor(
    private readonly replay: Replay,
    /** Absent if the function has no signals, and in a trial. */
    private readonly createTrial?: (records: StepRecord[]) => Replay,
  ) {}

  onRequest(step: Step): void {
    if (WAITS.includes(step.spec.kind)) return;
    this.#waits = [];
    this.#closure = step.inline?.input === "null" ? step : undefined;
  }

  onDelivery(step: Step, result: StepRecord): void {
    this.#lastSeq = Math.max(this.#lastSeq, result.seq);
    const place = this.#plain && step.isOfListener && step.handling?.place;
    if (place && writesOuterVariable(functionAt(place))) this.#plain!.hasWriter = true;
    if (!this.createTrial || step.parent !== this.replay.root || isOwnStep(step.key)) return;
    this.#last = step;
    const spec = JSON.stringify(step.isSkipped ? { kind: "value", digest: SKIPPED } : step.spec);
    this.#chars += RECORD_CHARS + (result.payload?.length ?? 0);
    // The `seq` of an inline step's output may be a guess, so any growing number replaces it.
    if (this.#chars > MAX_CHARS) this.#records.clear();
    else this.#records.set(step.key, { ...result, spec, seq: this.#chars, isRevocable: false });
    // The result of a block may depend on the earlier signals.
    if (BLOCKS.includes(step.spec.kind)) this.#waits = [];
    else if (step.spec.kind === "await" && !result.error && step.listeners > 0) this.#waits.push(step);
  }

  onPlainInput(input: unknown, source: string): void {
    if (!this.createTrial || input === undefined || input === null) return;
    this.#plain ??= { json: attempt(() => stringify(input)), source, cause: this.#last, hasWriter: false };
  }

  /** Precedes the entry that continues as new. Returns false while trials decide which signals are unread. */
  isReady(input: string): boolean {
    this.nextInput = input;
    this.#search = this.#continue();
    this.#advance(false);
    return !this.trial;
  }

  /** Call it when the losers have given their signals back. */
  listUnread(): void {
    const { unhandled, root } = this.replay;
    for (const wait of this.#unread) if (wait.hasResult) unhandled.list(root, wait.key);
  }

  /** Gives back the signal of a loser if, without it, the code requests the same steps up to now. */
  giveBackIfIdle(wait: Step): void {
    const { replay } = this;
    if (!this.#records.has(wait.key)) {
      return replay.warn(`the signal ${wait.spec.target} may be lost: ${wait.toString()} took it after losing a race`);
    }
    this.#search = this.#giveBackIfIdle(wait);
    this.#advance(false);
  }

  *#giveBackIfIdle(wait: Step): Search<void> {
    const { replay } = this;
    if (!(yield { omitted: [wait] }) || this.#trialSteps !== openSteps(replay, [wait])) return;
    replay.entries.push({ action: "cancel", step: wait.key, seen: 0 });
    replay.needsRestart = true;
  }

  *#continue(): Search<void> {
    const { replay } = this;
    const plain = this.#plain;
    this.#plain = undefined;
    if (plain && (yield* this.#isStale(plain))) {
      return replay.invalid(
        `continueAsNew at ${plain.source} took its input before a listener had finished and changed a variable, so ` +
          "the next run could lack that change; pass a function, as in ctx.continueAsNew(() => balance), which is " +
          "called when the listeners are idle",
      );
    }
    const causes = replay.listeners.causesOfEnd(replay.root);
    const taken = this.#waits.splice(0).filter(({ hasResult }) => hasResult);
    const waits = taken.filter(({ key }) => !causes.has(key));
    const heard = taken.filter((step) => !causes.has(step.key) || !(step.isRaced || taskOf(step)?.isMain));
    if (waits.length > 0 && this.#chars > MAX_CHARS) {
      replay.warn(`the run is too long to tell whether the signal of ${waits.at(-1)!.toString()} has had an effect`);
    } else if (waits.length > 0) {
      for (const signal of new Set(waits.map(({ spec }) => spec.target))) {
        const newest = yield* newestWithoutEffect(waits.filter(({ spec }) => spec.target === signal));
        if (newest.length === 0 || (yield* this.#isOverwritten(newest, heard))) continue;
        if (yield* this.#isMissed(newest)) this.#unread.push(...newest);
      }
    }
  }

  /** True if the code has another input when the listeners finish first, or a listener's change is not in it. */
  *#isStale({ json, cause, hasWriter }: PlainInput): Search<boolean> {
    if (hasWriter && json === this.nextInput) return true;
    if (!cause || cause === this.#last || this.#chars > MAX_CHARS || !(yield {})) return false;
    yield { moved: [cause], after: this.#chars };
    return this.#trialInput !== undefined && this.#trialInput !== this.nextInput;
  }

  /** Returns true after the last turn of the last trial. */
  endTurn(): boolean {
    const trial = this.trial!;
    trial.endTurn();
    if (trial.hasTurn) return false;
    const isComplete = !trial.failure && trial.journal.isReplayed && trial.carryOver.#lastSeq >= this.#neededSeq;
    this.#trialInput = trial.carryOver.nextInput;
    this.#trialSteps = openSteps(trial, this.#omitted);
    this.#advance(isComplete && trial.carryOver.nextInput === this.nextInput);
    return !this.trial;
  }

  #advance(isSame: boolean): void {
    const next = this.#search!.next(isSame);
    this.trial = undefined;
    if (next.done) return;
    const { omitted = [], moved = [], after = 0 } = next.value;
    const records = new Map(this.#records);
    for (const { key } of omitted) records.delete(key);
    this.#neededSeq = after;
    for (const [index, { key }] of moved.entries()) {
      this.#neededSeq = after + 1 + index / moved.length;
      records.set(key, { ...records.get(key)!, seq: this.#neededSeq });
    }
    this.#omitted = omitted;
    this.trial = this.createTrial!([...this.replay.journal.ownSteps.values(), ...records.values()]);
  }

  /** `heard` has the waits of all listeners, including those that have led to the end. */
  *#isOverwritten(waits: Step[], heard: Step[]): Search<boolean> {
    const last = this.#seq(heard.findLast((it) => !waits.includes(it)));
    return last > this.#seq(waits[0]) && !(yield { moved: waits, after: Math.max(last, this.#seq(waits.at(-1))) });
  }

  *#isMissed(waits: Step[]): Search<boolean> {
    return this.#seq(this.#closure) > this.#seq(waits[0]) || !(yield { moved: waits });
  }

  #seq(step?: Step): number {
    return (step && this.#records.get(step.key)?.seq) ?? 0;
  }
}

function openSteps({ root }: Replay, omitted: Step[]): string {
  const steps = [...(root.block?.open ?? [])].filter(
    ({ key }) => !isOwnStep(key) && !omitted.some((it) => it.key === key),
  );
  return JSON.stringify(steps.map(({ key, spec }) => `${key} ${spec.digest}`).sort());
}

/** If the newest signal has had an effect, the older ones have been read or overwritten. */
function* newestWithoutEffect(waits: Step[]): Search<Step[]> {
  if (!(yield { omitted: waits.slice(-1) })) return [];
  let [found, limit] = [1, waits.length];
  while (found < limit) {
    const count = Math.ceil((found + limit) / 2);
    if (yield { omitted: waits.slice(-count) }) found = count;
    else limit = count - 1;
  }
  return waits.slice(-found);
}
