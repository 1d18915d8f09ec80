// Trial replays, which show that a late step is an addition, and replaces no recorded step.
//
// A trial runs the code once more and sends nothing. Late steps without a result return null in it.
import { duplication } from "./divergence.js";
import { namePath } from "./finished-blocks.js";
import { isPrompt } from "./inserted-steps.js";
import type { StepRecord } from "./protocol.js";
import type { Replay } from "./replay.js";
import type { Step } from "./step.js";

/** These end a loop that repeats a late step until it returns a value. */
const BASE_ROUNDS = 1_000;
const ROUNDS_PER_STEP = 10;
/** Further steps of a loop share the verdict of the last trial. */
const TRIALS_PER_NAME = 8;

export function maxRounds(recordedSteps: number): number {
  return BASE_ROUNDS + ROUNDS_PER_STEP * recordedSteps;
}

export class Trials {
  /** The results of the late steps that have run in this activation. */
  readonly results = new Map<string, StepRecord>();
  /** It takes all turns of the activation until it ends. With `withholds`, the late step gets no result in it. */
  current?: { replay: Replay; late: Step; withholds: boolean; roundsLeft: number };
  /** One trial covers all late steps on its path, so that a loop does not need one per iteration. */
  readonly #covered = new Set<string>();
  /** The verdicts of `hasPassed`, by key and by name path. */
  readonly #passed = new Map<string, boolean>();
  readonly #counts = new Map<string, number>();

  constructor(
    private readonly records: readonly StepRecord[],
    private readonly createReplay: (records: readonly StepRecord[], hasPassed: (step: Step) => boolean) => Replay,
  ) {}

  /** Returns false if earlier trials cover these late steps. */
  begin(steps: Step[]): boolean {
    const late = steps.find(({ key }) => !this.#covered.has(key));
    if (!late) return false;
    this.#covered.add(late.key);
    this.#begin(late, { withholds: false });
    return true;
  }

  /** True if the code needs the result of this step to request all recorded ones. Undefined if a trial has begun. */
  hasPassed(late: Step): boolean | undefined {
    if (this.#passed.has(late.key)) return this.#passed.get(late.key);
    const path = namePath(late.key);
    const count = (this.#counts.get(path) ?? 0) + 1;
    this.#counts.set(path, count);
    if (count > TRIALS_PER_NAME) return this.#passed.set(late.key, this.#passed.get(path)!).get(path);
    this.#begin(late, { withholds: true });
    return undefined;
  }

  /** Returns a message if the current trial has failed. */
  endTurn(): string | undefined {
    if (!this.current) return undefined;
    const { replay, late, withholds } = this.current;
    replay.endTurn();
    if (replay.failure) return this.#end(replay.failure.errorMessage);
    if (replay.journal.isReplayed) return this.#end();
    if (replay.hasTurn) return undefined;
    if (this.current.roundsLeft-- === 0) return this.#end("the code keeps requesting late steps");
    const steps = replay.outbox.awaitedLateRoots().filter(({ key }) => !withholds || key !== late.key);
    if (steps.length === 0) return this.#end("the code waits for the late step");
    for (const step of steps) {
      if (!withholds) this.#covered.add(step.key);
      step.isSkipped = !this.results.has(step.key);
      replay.receive(this.results.get(step.key) ?? { step: step.key, seq: 0 });
    }
    return undefined;
  }

  #begin(late: Step, { withholds }: { withholds: boolean }): void {
    const hasPassed = (step: Step): boolean =>
      !(withholds && step.key === late.key) &&
      (this.#passed.get(step.key) ?? this.#passed.get(namePath(step.key)) ?? isPrompt(step));
    const roundsLeft = maxRounds(this.records.length);
    this.current = { replay: this.createReplay(this.records, hasPassed), late, withholds, roundsLeft };
  }

  /** `reason` says why the code has not requested every recorded step. */
  #end(reason?: string): string | undefined {
    const { late, withholds } = this.current!;
    this.current = undefined;
    if (!withholds) return reason && duplication(late, reason);
    for (const key of [late.key, namePath(late.key)]) this.#passed.set(key, reason !== undefined);
    return undefined;
  }
}
