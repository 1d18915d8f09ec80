// Gives back the signals that the code does not receive.
//
// The node returns those of the results after an entry's `seen`. It cannot know of a delivered result that nothing
// awaits, or of a wait that has lost a native race, so those are cancelled here. A replay needs no record of that
// choice: the step then has the result STEP_CANCELLED, which nothing awaits either.
import { BLOCKS } from "./journal.js";
import { isAbandoned, isReplaceable } from "./losers.js";
import type { Position } from "./outbox.js";
import type { StepRecord } from "./protocol.js";
import type { Replay } from "./replay.js";
import type { Step } from "./step.js";

export class UnusedSignals {
  /** The `seq` of the last delivered result. */
  seen = 0;
  /** Waits that have lost a native race, each with a later wait whose signal it would take. */
  #rivals: [loser: Step, rival: Step][] = [];

  constructor(private readonly replay: Replay) {}

  onRequest(step: Step): void {
    const { kind, target, digest } = step.spec;
    if (kind !== "await") return;
    for (let block = step.parent; block; block = block.parent) {
      for (const other of block.block?.ignored ?? []) {
        const isSame = other.spec.target === target && other.spec.digest === digest;
        if (isSame && other.isLoser && isReplaceable(other)) this.#rivals.push([other, step]);
      }
    }
  }

  onDelivery(step: Step, result: StepRecord, { isInserted }: { isInserted: boolean }): void {
    const { seq, error, isRevocable, isLocal } = result;
    const { kind, target } = step.spec;
    // A late step is delivered before older results, which the code may still leave behind.
    const isEarly = isInserted || (step.lateRoot && !this.replay.journal.isReplayed);
    const mayHoldSignal = !step.isSkipped && (kind === "await" || BLOCKS.includes(kind));
    if (Number.isInteger(seq) && !isLocal && (mayHoldSignal || !isEarly)) this.seen = Math.max(this.seen, seq);
    step.isDelivered = true;
    step.updateIgnored();
    if (kind !== "await" || !step.isLoser) return;
    if (step.isCancelled && !error && !isRevocable && !this.replay.isRepeatedTurn) {
      this.replay.warn(`${step.key} has consumed a signal ${target}, but was stopped before the code could use it`);
    }
  }

  /** Call it before the entry that ends the block. */
  onEnd(block: Step): void {
    for (const step of [...(block.block?.ignored ?? [])]) if (step.isDelivered) this.revoke(step);
    // An inserted wait can have moved `seen` past a result that is still queued.
    const isUnseen = ({ isWithheld, result }: Step): boolean => isWithheld || (!!result && result.seq < this.seen);
    for (const step of [...(block.block?.open ?? [])]) if (isUnseen(step)) this.revoke(step);
    this.replay.losers.onEnd(block);
    for (const step of [...(block.block?.open ?? [])]) if (step.block) this.onStop(step);
  }

  /**
   * Call it before the entry that stops the block. A loser can take a signal while an action of its block is being
   * sent, and the stop would not return that.
   */
  onStop(block: Step): void {
    this.onEnd(block);
    for (const step of [...(block.block?.open ?? [])]) if (isAbandoned(step)) this.cancelWait(step);
  }

  /**
   * Call it before the entry that fails the block. The node returns no signal for that entry, although a wait can take
   * one until it is applied. A redrive reopens a cancelled wait, but no cancelled block.
   */
  onFailure(block: Step): void {
    for (const step of [...(block.block?.open ?? [])]) {
      if (step.block) this.onFailure(step);
      this.cancelWait(step);
    }
  }

  cancelWait(step: Step): void {
    // A keyed signal cannot go back, and the result of a direct step would close its race.
    const mayReturn = step.spec.kind === "await" && step.spec.key === undefined && step.parent!.spec.kind !== "race";
    if (!mayReturn || step.isStopping || step.isSkipped) return;
    if (step.hasResult) this.revoke(step);
    else this.cancel(step);
  }

  /** Cancels the losers whose rivals the code now waits for. Call it when the code is blocked. */
  review(): void {
    const { open } = this.replay;
    this.#rivals = this.#rivals.filter(([loser, rival]) => {
      if (!loser.parent!.block?.ignored.has(loser) || !open.get(rival.key)) return false;
      if (rival.listeners === 0) return true;
      if (loser.result) this.revoke(loser, "first");
      else this.cancel(loser, "first");
      return false;
    });
  }

  /** Takes back a revocable result that the code has not received. The step then waits for its second result. */
  revoke(step: Step, position?: Position): void {
    const { open, journal } = this.replay;
    const { result, parent } = step;
    if (!result?.isRevocable || !parent?.block || parent.isPast) return;
    if (step.isDelivered && !parent.block.ignored.has(step)) return;
    // Entries are applied in order. If later steps are recorded, the result stands: an older worker has delivered it.
    if (!journal.isReplayed || this.replay.stored.keepsResult(step)) return;
    if (step.isDelivered) {
      open.add(step);
      step.onReopen?.();
    }
    this.takeBack(step, position);
  }

  /** Has the node return the signal of a revocable result. */
  takeBack(step: Step, position?: Position): void {
    const seen = Math.min(this.seen, step.result!.seq - 1);
    const parent = step.parent!;
    parent.takers &&= parent.takers.filter((key) => key !== step.key && !step.takers?.includes(key));
    step.result = undefined;
    step.isDelivered = false;
    this.cancel(step, position, seen);
  }

  cancel(step: Step, position?: Position, seen = this.seen): void {
    const parent = step.parent!;
    step.isStopping = true;
    step.updateIgnored();
    // The outbox drops the entries of a step that was finished when the replay began.
    this.replay.outbox.push(step.isPast ? parent : step, { action: "cancel", step: step.key, seen }, position);
  }
}
