// Records the steps during which other code has received a signal, so that a release cannot retire them unnoticed.
//
// Without such a step, the code after it would run before the signal, and could read an older value. A replay cannot
// find that out itself: the journal does not say when a step began, or where a retired one was in the code.
import { blocksAround, namePath } from "./finished-blocks.js";
import { isOwnStep, nameOf } from "./journal.js";
import { iterationOf, parentOf, type StepRecord } from "./protocol.js";
import type { Replay } from "./replay.js";
import { hash } from "./spec.js";
import type { Step } from "./step.js";

const OVERLAP = "signal_overlap";

export const overlapKey = (scope: string, name: string): string => `${scope}.${OVERLAP}@g${hash(name)}`;

/** Finds a retired step during which other code has received a signal, unless its block is retired too. */
export function retiredOverlap(records: readonly StepRecord[], retired: readonly string[] = []): string | undefined {
  for (const { step } of retired.length > 0 ? records : []) {
    const scope = parentOf(step);
    const name = nameOf(step) === OVERLAP && retired.find((it) => overlapKey(scope, it) === step);
    if (!name || blocksAround(step).some((block) => block.includes(".") && retired.includes(nameOf(block)))) continue;
    return (
      `other code has received a signal during the retired step ${scope}.${name}, so without that step the code ` +
      `after it could read an older value. Keep "${name}" until this run has ended, if need be with a body that ` +
      "does nothing."
    );
  }
  return undefined;
}

export class Overlaps {
  /** For each name path, the newest wait or step of a listener, and the turn of its result. */
  readonly #newest = new Map<string, { other: Step; turn: number }>();
  readonly #recorded = new Set<string>();

  constructor(private readonly replay: Replay) {}

  onDelivery(step: Step, { error }: StepRecord): void {
    const { options, listeners, turn } = this.replay;
    // A test has only one release.
    if (options.isTrial || options.sendsInlineInputs || error || isOwnStep(step.key)) return;
    if (this.#newest.size > 0 && !iterationOf(step.key) && step.parent!.spec.kind !== "race") this.#record(step);
    if (step.spec.kind === "await" || step.isOfListener || listeners.hasWaits(step)) {
      this.#newest.set(namePath(step.key), { other: step, turn });
    }
  }

  #record(step: Step): void {
    const found = [...this.#newest.values()].find(({ other, turn }) => turn > step.turn && areApart(step, other));
    if (!found) return;
    const [block, name] = [step.parent!, nameOf(step.key)];
    const key = overlapKey(block.key, name);
    if (this.#recorded.has(key) || this.replay.journal.ownSteps.has(key)) return;
    this.#recorded.add(key);
    const spec = JSON.stringify({ kind: "value", source: `${OVERLAP} of ${name} with ${nameOf(found.other.key)}` });
    this.replay.outbox.push(block, { action: "add", step: key, spec });
  }
}

/** False if retiring `step` removes `other` too, or both handle one signal. */
function areApart(step: Step, other: Step): boolean {
  if (isTimerOf(step, other)) return false;
  const isSameHandling = other.spec.kind !== "await" && other.handling === step.handling;
  return !(isSameHandling || nameOf(other.key) === nameOf(step.key) || other.chain().includes(step));
}

/** True for a sleep that began with a block around `other`, as its timeout, if that block changes nothing outside. */
function isTimerOf({ spec, parent, turn }: Step, other: Step): boolean {
  const blocks = other.parent!.chain();
  const isBeside = blocks.some((block) => block.parent === parent && block.turn === turn);
  return spec.kind === "sleep" && isBeside && !blocks.some((block) => block.writesOuterVariable);
}
