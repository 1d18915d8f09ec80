// The entries that the code has caused, until they may be sent.
//
// They are withheld until the code is blocked and has requested every recorded step. Late steps are the exception.
import { lostSignal, omission, repeatedEffect } from "./divergence.js";
import { EFFECTS } from "./finished-blocks.js";
import type { Entry } from "./protocol.js";
import type { Replay } from "./replay.js";
import { UNSAMPLED } from "./spec.js";
import type { Step } from "./step.js";
import type { Trials } from "./trials.js";

/** The digest of the `value` step that records a skip. */
export const SKIPPED = "skipped";

/**
 * The place of an entry among the unsent ones. Even the first follows the `add` of its own step. It must not depend on
 * any other entry, because a replay repeats those that the node has ignored, such as the losers of a race.
 */
export type Position = "first" | "last";

interface Item {
  entry: Entry;
  step: Step;
}

export class Outbox {
  #withheld: Item[] = [];

  constructor(private readonly replay: Replay) {}

  /** True if the entries start an effect and end no block, so that the function has more to do in any case. */
  get keepsBusy(): boolean {
    if (this.replay.listeners.delaysEnd) return false;
    const ends = ({ entry, step }: Item): boolean => entry.action === "return" || step.spec.kind === "continue_as_new";
    return this.added().some(({ spec }) => EFFECTS.includes(spec.kind)) && !this.#withheld.some(ends);
  }

  added(): Step[] {
    return this.#withheld
      .filter(({ entry, step }) => entry.action === "add" && entry.step === step.key)
      .map((it) => it.step);
  }

  push(step: Step, entry: Entry, position: Position = "last"): void {
    if (step.isPast) return;
    if (entry.action !== "add" || !step.keepsSignal) entry.seen ??= this.replay.signals.seen;
    const isOwnAdd = (item: Item): boolean => item.entry.action === "add" && item.entry.step === entry.step;
    const index = position === "first" ? this.#withheld.findLastIndex(isOwnAdd) + 1 : this.#withheld.length;
    this.#withheld.splice(index, 0, { entry, step });
  }

  /** Removes the entries of steps that are not recorded yet. */
  retract(steps: Step[]): void {
    this.#withheld = this.#withheld.filter(({ step }) => !steps.includes(step));
  }

  /** Takes over a change in the spec of a step that is not recorded yet. */
  amend(step: Step): void {
    const item = this.#withheld.findLast(({ entry }) => entry.action === "add" && entry.step === step.key);
    if (item) item.entry.spec = JSON.stringify(step.spec);
  }

  /** Has the next replay read the full journal, even if no further step is recorded before it. */
  preventSample(): void {
    for (const step of this.added().filter(({ spec }) => spec.build_id?.startsWith(UNSAMPLED) === false)) {
      step.spec.build_id = UNSAMPLED + step.spec.build_id;
      this.amend(step);
    }
  }

  release(): void {
    const items = this.#withheld.splice(0);
    // A wait that the code has already left would only consume a signal.
    const isLeft = ({ entry, step }: Item): boolean =>
      entry.action === "add" && step.spec.kind === "await" && !this.replay.open.get(step.key);
    const left = new Set(items.filter(isLeft).map(({ step }) => step));
    for (const { entry, step } of items) if (!left.has(step)) this.#release(step, entry);
  }

  /** The late steps and blocks that the code waits for, and that may continue. */
  awaitedLateRoots(): Step[] {
    const inserted = this.replay.inserted.awaited();
    return [...this.replay.open.late].filter((step) => this.#mayRunLate(step, inserted)).map((step) => step.lateRoot!);
  }

  /** The code is blocked before the end of the journal. Only a late step can explain that. */
  releaseLateSteps(trials?: Trials): void {
    const { replay } = this;
    if (this.awaitedLateRoots().length === 0) {
      const added = this.added().find(({ lateRoot }) => !lateRoot?.hasResult);
      const missing = replay.journal.firstMissing(added?.lateRoot?.key);
      return replay.diverged(omission(missing, added, trials?.results.values() ?? []));
    }
    if (replay.options.isTrial) return;
    const inserted = replay.inserted.awaited();
    const late = this.#withheld.filter(({ step }) => this.#mayRunLate(step, inserted));
    const roots = late.filter(({ entry }) => entry.action === "add").map(({ step }) => step.lateRoot!);
    if (trials?.begin(roots.filter((root) => !root.maySkip))) return;
    this.#withheld = this.#withheld.filter(({ step }) => !this.#mayRunLate(step, inserted));
    for (const { entry, step } of late) {
      step.isSkipped ||= step.parent!.isSkipped || step.parent!.parent?.isSkipped === true;
      if (step.isSkipped) continue;
      if (entry.action === "add" && step.maySkip) {
        step.isSkipped = true;
        replay.open.leave(step);
        const spec = JSON.stringify({ kind: "value", digest: SKIPPED, source: step.spec.source });
        this.#send({ ...entry, spec, payload: undefined });
      } else this.#release(step, entry);
    }
  }

  #release(step: Step, entry: Entry): void {
    const { replay } = this;
    const effect = entry.spec && replay.unverified?.conflictWith(step, { isLate: !replay.journal.isReplayed });
    if (effect) replay.diverged(repeatedEffect(step, effect));
    else if (step.retiredConsumer) replay.diverged(lostSignal(step, step.retiredConsumer));
    else this.#send(entry);
  }

  #send(entry: Entry): void {
    this.replay.entries.push(entry);
    this.replay.lookahead?.onEntry(entry);
  }

  /** A late block must first replay its own steps, or a renamed one would run again. */
  #mayRunLate({ lateRoot }: Step, inserted?: Set<string>): boolean {
    if (inserted && !lateRoot?.chain().some(({ key }) => inserted.has(key))) return false;
    return !!lateRoot && this.replay.journal.isReplayedBelow(lateRoot.key);
  }
}
