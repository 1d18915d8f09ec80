// Keeps the node from returning a signal that the code has received, and may have stored outside its block.
//
// A stopped block returns no signal that a further wait for the same signal has followed. So a *marker*, which is such
// a wait, precedes the entry that returns from the block or stops it. That entry also ends the marker, and returns any
// signal that it has taken. The kept signal counts as handled if its wait is `COLLECTED`, and is an open item otherwise.
// A block that stores a signal only in a later turn may be stopped before that, so its last signal is then listed.
import { BLOCKS } from "./journal.js";
import type { StepRecord } from "./protocol.js";
import type { Replay } from "./replay.js";
import { callingHelpers } from "./source-line.js";
import { functionAt } from "./source-syntax.js";
import { branchMayStoreSignal, storesAtOnce } from "./source-text.js";
import { hash } from "./spec.js";
import type { Step } from "./step.js";

/** The `excerpt` of a wait whose signal the code seems to store outside its block. */
const COLLECTED = "collected";
const MARKER = "kept_signal";
/** The kinds of step that are no action, unless they have a compensation. */
const PASSIVE = ["await", "sleep", "sleep_until", "value", ...BLOCKS];

export class StoredSignals {
  /** The waits whose signals the code has received and may have yet to store, each with the block that will do so. */
  readonly #postponed = new Map<Step, Step>();

  constructor(private readonly replay: Replay) {}

  /** Call it while the code requests the step, before its entry is made. */
  onRequest(step: Step, { isRecorded }: { isRecorded: boolean }): void {
    const { spec, parent } = step;
    if (!this.replay.hasSignals || !parent?.parent) return;
    const blocks = parent.chain();
    if (!PASSIVE.includes(spec.kind) || spec.compensate) {
      // An action keeps the earlier signals. The node ignores one in a branch that has already lost.
      for (const block of blocks) {
        if (block.spec.kind === "race") break;
        block.received?.clear();
      }
    }
    if (spec.kind !== "await" && !BLOCKS.includes(spec.kind)) return;
    step.mayBeStored = !!parent.code && mayStore([parent]);
    if (spec.kind !== "await") return;
    for (const [wait, holder] of this.#postponed) {
      if (wait.spec.target === spec.target && blocks.includes(holder)) this.#postponed.delete(wait);
    }
    if (isRecorded) return;
    // The node may stop a branch before a marker arrives, so its signals never go back. Only the innermost branch
    // counts, or the losers of an inner race would keep theirs.
    const race = blocks.findIndex((block) => block !== parent && block.spec.kind === "race");
    step.keepsSignal = race >= 0 && mayStore(blocks.slice(0, race));
    if (blocks.some((block) => block.writesOuterVariable)) spec.excerpt = COLLECTED;
  }

  onDelivery(step: Step, { error, isRevocable }: StepRecord): void {
    const { spec } = step;
    if (spec.kind === "await" && !error) this.#noteIfPostponed(step);
    // The node has stopped the other branches. After a failure, a redrive continues them.
    else if (spec.kind === "race" && !error) this.#listPostponed(step);
    const isSignal = spec.kind === "await" && isRevocable && !step.keepsSignal;
    if (error || !(isSignal || step.received)) return;
    for (const block of isSignal ? blocksAround(step) : []) {
      block.received ??= new Set();
      // A keyed signal cannot go back.
      if (spec.key === undefined) block.received.add(spec.target!);
    }
    if (this.#mayBeStored(step)) noteStored(step);
  }

  /** Call it before the entry that returns from the block, or continues as new. */
  onReturn(block: Step): void {
    this.replay.losers.onReturn(block);
    for (const [wait, holder] of this.#postponed) if (holder === block) this.#postponed.delete(wait);
    for (const inner of [...(block.block?.open ?? [])]) this.onStop(inner);
    const result = block.parent?.spec.kind === "race" ? block.parent : block;
    // The node may stop a branch as soon as its code has this result.
    const isUrgent = !!block.received && this.#mayBeStored(result) && blocksAround(result).some(isRace);
    // Only a block around it can yet be stopped. That of an iteration is its `repeat`.
    const isNested = !!result.parent?.parent;
    if (isUrgent) noteStored(result);
    if (isUrgent || (block.mayHaveStoredSignal && isNested)) this.#mark(block);
  }

  /** Call it before the entry that stops the block. */
  onStop(block: Step): void {
    this.#listPostponed(block);
    if (!block.block || !block.mayHaveStoredSignal) return;
    this.#returnUnreceived(block);
    this.#markAll(block);
  }

  /** True if a finished block must keep its result. In doubt, its signals are listed, because nothing may read that. */
  keepsResult(step: Step): boolean {
    if (!step.mayHaveStoredSignal) return false;
    const isUnread = !step.isDelivered || step.listeners === 0;
    if (isUnread && !step.writesOuterVariable && step.received?.size) {
      for (const wait of step.takers ?? []) this.replay.unhandled.list(step.parent!, wait);
    }
    return true;
  }

  #noteIfPostponed(wait: Step): void {
    const writers = blocksAround(wait).filter((block) => block.writesOuterVariable);
    const holder = writers.at(-1);
    if (holder && !wait.isCancelled && !writers.some(({ code }) => storesAtOnce(code)))
      this.#postponed.set(wait, holder);
  }

  #listPostponed(stopped: Step): void {
    for (const [wait, holder] of this.#postponed) {
      if (!holder.chain().includes(stopped)) continue;
      this.#postponed.delete(wait);
      this.replay.unhandled.list(stopped.parent!, wait.key);
    }
  }

  /** The helpers that have requested steps since then may have removed the doubt. */
  #mayBeStored(step: Step): boolean {
    return step.mayBeStored && this.replay.outerState.mayChange;
  }

  /** A marker would also keep the signals that the code has not received, so those go back first. */
  #returnUnreceived(block: Step): void {
    const { signals, listeners } = this.replay;
    for (const step of [...(block.block?.open ?? [])]) {
      const isSeparable = !["race", "repeat"].includes(block.spec.kind) && !step.hasEffects;
      if (step.spec.kind === "await") signals.cancelWait(step);
      else if (!isSeparable || step.mayHaveStoredSignal) this.#returnUnreceived(step);
      else if (step.hasResult) signals.revoke(step);
      else if (listeners.hasWaits(step) && !step.isStopping) signals.cancel(step);
    }
  }

  #markAll(block: Step): void {
    if (!block.block || !block.mayHaveStoredSignal) return;
    for (const inner of block.block.open) this.#markAll(inner);
    // A race or `repeat` takes no such step. Its branches and iterations have their own.
    if (block.code) this.#mark(block);
  }

  #mark(block: Step): void {
    for (const target of block.received ?? []) {
      const spec = JSON.stringify({ kind: "await", target, source: "orbit-sdk" });
      this.replay.outbox.push(block, { action: "add", step: `${block.key}.${MARKER}@u${hash(target)}`, spec });
    }
  }
}

const isRace = ({ spec }: Step): boolean => spec.kind === "race";

/** The function itself is left out. */
const blocksAround = (step: Step): Step[] => step.chain().slice(1, -1);

function noteStored(step: Step): void {
  for (const block of blocksAround(step)) block.mayHaveStoredSignal = true;
}

/** True if the code of one of these blocks, or a helper on the stack, may store a signal. */
function mayStore(blocks: Step[]): boolean {
  const helpers = callingHelpers();
  const names = helpers.map(({ name }) => name);
  return (
    blocks.some(({ code }) => code && branchMayStoreSignal(code, names)) ||
    // The state of a `repeat` may be the signal of an earlier iteration.
    blocks.some(({ code, spec }) => code && spec.kind === "repeat" && branchMayStoreSignal(code, names, "block")) ||
    helpers.some(({ place }) => branchMayStoreSignal(functionAt(place), names))
  );
}
