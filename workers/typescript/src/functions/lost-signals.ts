// Logs the signals that a wait has consumed without the code getting them. The node cannot take a signal back.
import { namePath } from "./finished-blocks.js";
import type { StepRecord } from "./protocol.js";
import type { Replay } from "./replay.js";
import type { Step } from "./step.js";

export class LostSignals {
  /** The signal of each dropped wait, by its path of names. Its result may still arrive. */
  readonly #dropped = new Map<string, string>();

  constructor(private readonly replay: Replay) {}

  /** Notes a step whose result the code will never get, because its block has ended. */
  onDrop({ key, spec, lastWait, returnTurn }: Step): void {
    if (spec.kind === "await") this.#dropped.set(namePath(key), spec.target!);
    else if (lastWait && (returnTurn > 0 || spec.kind === "race")) this.#warn(lastWait.key, lastWait.spec.target!);
  }

  onDroppedResult({ step, seq, error }: StepRecord): void {
    const signal = this.#dropped.size > 0 && !error && Number.isInteger(seq) && this.#dropped.get(namePath(step));
    if (signal) this.#warn(step, signal);
  }

  onDelivery(step: Step, { error }: StepRecord): void {
    if (error || step.spec.kind !== "await") return;
    if (step.isCancelled && step.isLoser) this.#warn(step.key, step.spec.target!);
    else step.parent!.lastWait = step;
  }

  #warn(wait: string, signal: string): void {
    if (this.replay.isRepeatedTurn) return;
    this.replay.warn(`${wait} has consumed a signal ${signal}, but was stopped before the code could use it`);
  }
}
