// Makes a late step take effect at its place in the code, although its result is at the end of the history.
//
// A late step that the run has passed is inserted: no other result is delivered until it has its own. A mark in its
// record makes later replays do the same.
import { BLOCKS } from "./journal.js";
import type { Replay } from "./replay.js";
import type { Spec } from "./spec.js";
import type { Step } from "./step.js";

/** Ends the `source` of an inserted step. The node refuses a field that it does not know. */
const MARK = " (late)";
const MAY_STAY_OPEN = ["await", "sleep", "sleep_until", ...BLOCKS];
/** Precedes every recorded result. */
export const PROMPT_SEQ = 0.25;

/** False for a step that may stay open in the background for the whole run. */
export function isPrompt({ spec }: Step): boolean {
  return !MAY_STAY_OPEN.includes(spec.kind);
}

export class InsertedSteps {
  readonly #open = new Set<Step>();
  /** The late steps that the code has requested in this turn of the replay, and that have no record. */
  #undecided: Step[] = [];

  constructor(private readonly replay: Replay) {}

  onRequest(step: Step, recorded?: Spec): void {
    if (recorded?.source?.endsWith(MARK)) this.#open.add(step);
    else if (!recorded && step.lateRoot === step && !step.isPast) this.#undecided.push(step);
  }

  /** Call it when the code is blocked. `hasPassed` returns undefined if it needs further turns. */
  decide(hasPassed: (step: Step) => boolean | undefined): void {
    const { journal, open, outbox } = this.replay;
    const steps = journal.isReplayed ? [] : this.#undecided.filter((step) => open.get(step.key) === step);
    this.#undecided = steps;
    for (let step; (step = steps[0]); steps.shift()) {
      const isPassed = hasPassed(step);
      if (isPassed === undefined) return;
      if (!isPassed) continue;
      step.spec.source = `${step.spec.source}${MARK}`;
      outbox.amend(step);
      this.#open.add(step);
    }
  }

  /** Call it when the result of the step is due. */
  delete(step: Step): void {
    this.#open.delete(step);
  }

  /** The keys of the innermost inserted steps that can end without another result. */
  awaited(): Set<string> | undefined {
    if (this.#open.size === 0) return undefined;
    for (const step of this.#open) if (this.replay.open.get(step.key) !== step) this.#open.delete(step);
    const active = [...this.#open].filter(canProgress);
    const keys = new Set(active.map(({ key }) => key));
    for (const block of active.flatMap((step) => step.parent!.chain())) keys.delete(block.key);
    return keys.size > 0 ? keys : undefined;
  }
}

/** False for a block whose code waits for other code, as at a lock. */
function canProgress({ block, hasResult }: Step): boolean {
  return !block || hasResult || [...block.open].some(canProgress);
}
