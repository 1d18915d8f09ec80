// Passes a signal on to the next run, if a listener has only put it into a variable that the code then leaves behind.
//
// This concerns the signals that have arrived since the last step began. A trial replay omits them. If the code still
// continues with the same input, they had no effect, and go back to the buffer.
import { BLOCKS, isOwnStep } from "./journal.js";
import { SKIPPED } from "./outbox.js";
import type { StepRecord } from "./protocol.js";
import type { Replay } from "./replay.js";
import type { Step } from "./step.js";

const WAITS = ["await", "sleep", "sleep_until"];
/** Bounds the copy of the journal. */
const MAX_CHARS = 4 << 20;
const RECORD_CHARS = 400;
/** A signal that never has an effect would pass from run to run, so their number needs a bound. */
const MAX_SIGNALS = 100;
const MAX_SHORTER_TRIALS = 8;

export class CarryOver {
  /** It takes all turns of the activation until it ends. */
  trial?: Replay;
  /** The input with which the code has continued as new. */
  nextInput?: string;
  readonly #records = new Map<string, StepRecord>();
  #chars = 0;
  #waits: Step[] = [];
  #search?: Generator<Step[], Step[], boolean>;

  constructor(
    private readonly replay: Replay,
    /** Absent if the function has no signals, and in a trial. */
    private readonly createTrial?: (records: StepRecord[]) => Replay,
  ) {}

  onRequest({ spec }: Step): void {
    if (!WAITS.includes(spec.kind)) this.#waits = [];
  }

  onDelivery(step: Step, result: StepRecord): void {
    if (!this.createTrial || step.parent !== this.replay.root || isOwnStep(step.key)) return;
    const spec = JSON.stringify(step.isSkipped ? { kind: "value", digest: SKIPPED } : step.spec);
    this.#chars += RECORD_CHARS + (result.payload?.length ?? 0);
    // The `seq` of an inline step's output may be a guess, so any growing number replaces it.
    if (this.#chars > MAX_CHARS) this.#records.clear();
    else this.#records.set(step.key, { ...result, spec, seq: this.#chars, isRevocable: false });
    // The result of a block may depend on the earlier signals.
    if (BLOCKS.includes(step.spec.kind)) this.#waits = [];
    else if (result.isRevocable && step.listeners > 0) this.#waits.push(step);
  }

  /** Precedes the entry that continues as new. Returns false while trials decide which signals go back. */
  isReady(input: string): boolean {
    const { replay } = this;
    this.nextInput = input;
    const causes = replay.listeners.causesOfEnd(replay.root);
    const waits = this.#waits.splice(0).filter(({ key, result }) => result?.isRevocable && !causes.has(key));
    if (waits.length > 0 && this.#chars > MAX_CHARS) {
      replay.warn(`the run is too long to tell whether the signal of ${waits.at(-1)!.toString()} has had an effect`);
    } else if (waits.length > 0) {
      this.#search = findUnused(waits);
      this.#advance(false);
    }
    return !this.trial;
  }

  /** Returns true after the last turn of the last trial. */
  endTurn(): boolean {
    const trial = this.trial!;
    trial.endTurn();
    if (trial.hasTurn) return false;
    this.#advance(!trial.failure && trial.journal.isReplayed && trial.carryOver.nextInput === this.nextInput);
    return !this.trial;
  }

  #advance(isSame: boolean): void {
    const { done, value: waits } = this.#search!.next(isSame);
    this.trial = undefined;
    if (done) return waits.forEach((wait) => this.replay.signals.takeBack(wait));
    const omitted = new Set(waits.map(({ key }) => key));
    const records = [...this.#records.values()].filter(({ step }) => !omitted.has(step));
    this.trial = this.createTrial!([...this.replay.journal.ownSteps.values(), ...records]);
  }
}

/** Yields the waits for a trial to omit, and learns whether the code has done the same without them. */
function* findUnused(candidates: Step[]): Generator<Step[], Step[], boolean> {
  const unused: Step[] = [];
  for (const signal of new Set(candidates.map(({ spec }) => spec.target))) {
    const waits = candidates.filter(({ spec }) => spec.target === signal).slice(-MAX_SIGNALS);
    // Only the newest can go back, or their order would change.
    for (let count = waits.length; count > 0; count = Math.min(count - 1, MAX_SHORTER_TRIALS)) {
      if (!(yield [...unused, ...waits.slice(-count)])) continue;
      unused.push(...waits.slice(-count));
      break;
    }
  }
  return unused;
}
