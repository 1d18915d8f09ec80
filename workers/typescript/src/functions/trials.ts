// Trial replays, which show that a late step is an addition, and replaces no recorded step.
//
// A trial runs the code once more and sends nothing. Late steps without a result return null in it.
import { duplication } from "./divergence.js";
import type { StepRecord } from "./protocol.js";
import type { Replay } from "./replay.js";
import type { Step } from "./step.js";

/** These end a loop that repeats a late step until it returns a value. */
const BASE_ROUNDS = 1_000;
const ROUNDS_PER_STEP = 10;

export function maxRounds(recordedSteps: number): number {
  return BASE_ROUNDS + ROUNDS_PER_STEP * recordedSteps;
}

export class Trials {
  /** The results of the late steps that have run in this activation. */
  readonly results = new Map<string, StepRecord>();
  /** It takes all turns of the activation until it ends. */
  current?: { replay: Replay; late: Step; roundsLeft: number };
  /** One trial covers all late steps on its path, so that a loop does not need one per iteration. */
  readonly #covered = new Set<string>();

  constructor(
    private readonly records: readonly StepRecord[],
    private readonly createReplay: (records: readonly StepRecord[]) => Replay,
  ) {}

  /** Returns false if earlier trials cover these late steps. */
  begin(steps: Step[]): boolean {
    const late = steps.find(({ key }) => !this.#covered.has(key));
    if (!late) return false;
    this.#covered.add(late.key);
    const roundsLeft = maxRounds(this.records.length);
    this.current = { replay: this.createReplay(this.records), late, roundsLeft };
    return true;
  }

  /** Returns a message if the current trial has failed. */
  endTurn(): string | undefined {
    if (!this.current) return undefined;
    const { replay, late } = this.current;
    replay.endTurn();
    if (replay.failure) return duplication(late, replay.failure.errorMessage);
    if (replay.journal.isReplayed) return (this.current = undefined);
    if (replay.hasTurn) return undefined;
    if (this.current.roundsLeft-- === 0) return duplication(late, "the code keeps requesting late steps");
    for (const step of replay.outbox.awaitedLateRoots()) {
      this.#covered.add(step.key);
      step.isSkipped = !this.results.has(step.key);
      replay.receive(this.results.get(step.key) ?? { step: step.key, seq: 0 });
    }
    return undefined;
  }
}
