// Lists the signals that the code has received but may not have handled, so that the node shows them as open items.
//
// The handling of a signal is unfinished at the end of a block if background code for it is still suspended, whatever
// it waits for. Such code is only idle if it waits for its signal again, is back where a signal has woken it, as a
// consumer is at its empty queue, has nothing left to do after its wait, or has been given up.
import { scope } from "../scope.js";
import { type Work, workOf } from "./beneficiaries.js";
import { isInSameLoop } from "./consumer-loops.js";
import { namePath } from "./finished-blocks.js";
import type { Cause, Handling, Origin } from "./listeners.js";
import type { Observer } from "./promise-graph.js";
import type { Replay } from "./replay.js";
import { functionAt } from "./source-syntax.js";
import { isDoneAtNextWait } from "./source-text.js";
import { hash } from "./spec.js";
import type { Step } from "./step.js";

const UNHANDLED = "unhandled_signal";

/** An `await` or a callback whose code has not run yet. */
export interface Suspension {
  work: Work;
  place: string;
  turn: number;
  block: Step;
  cause?: Cause;
}

export class UnhandledSignals implements Observer {
  /** The code that continues as new, and its promise, which never settles. */
  readonly continuing: Work[] = [];
  readonly #suspensions = new WeakMap<object, Suspension>();
  readonly #listed = new Set<string>();

  constructor(private readonly replay: Replay) {}

  origin(): Origin {
    return this.replay.listeners.origin();
  }

  onSuspend(promise: object, place: string, { cause }: Origin): void {
    const block = scope.getStore()?.code?.step;
    if (!block?.block) return;
    const suspension = { work: workOf(promise), place, turn: this.replay.turn, block, cause };
    this.#suspensions.set(promise, suspension);
    if (cause) block.block.suspensions.add(suspension);
  }

  onResume(promise: object): void {
    const suspension = this.#suspensions.get(promise);
    if (!suspension) return;
    this.#suspensions.delete(promise);
    suspension.block.block?.suspensions.delete(suspension);
    this.replay.listeners.onResume(suspension);
  }

  /** Call it before the entry that ends the block. Code that was suspended after `lastTurn` may still go on. */
  listUnfinished(ending: Step, lastTurn: number): void {
    const suspensions = suspensionsIn(ending).filter(({ turn, place, block, cause }) => {
      if (turn > lastTurn || cause!.handling.idlePlaces.has(place)) return false;
      return this.replay.listeners.isInBackground({ ...cause!, chain: () => block.chain() }, ending);
    });
    if (suspensions.length === 0) return;
    const waits = [
      ...this.continuing.map((work): Wait => ({ work, turn: Infinity })),
      ...[...ending.block!.open].flatMap((step) => this.#waitsIn(step)),
    ];
    const waiting = waitingCode(waits);
    const givenUp = waitingCode(waits.filter(({ signals }) => !signals));
    const waitingFor = new Map<string, Map<Work, number>>();
    for (const signal of new Set(waits.flatMap(({ signals = [] }) => signals))) {
      waitingFor.set(signal, waitingCode(waits.filter(({ signals }) => signals?.includes(signal))));
    }
    for (const suspension of suspensions) {
      const { work, cause } = suspension;
      const { handling, isOfListener } = cause!;
      if (givenUp.has(work) || isGivenUp(work, handling)) continue;
      const hasItem = !isOfListener && !!handling.interrupted;
      if (!hasItem && (waiting.get(work) ?? 0) >= handling.turn) {
        // A helper may wait for another signal on behalf of code that is back at its own.
        const dependents = [...waitingCode([{ work, turn: 0 }]).keys()];
        const isBack = (signal: string): boolean =>
          dependents.some((it) => (waitingFor.get(signal)?.get(it) ?? 0) >= handling.turn);
        if (handling.receipts.some(({ signals }) => signals.some(isBack))) continue;
        const unfinished = handling.receipts.filter((it) => !(it.place && isDoneAtNextWait(functionAt(it.place), it)));
        for (const wait of unfinished.flatMap(({ takers }) => takers)) this.list(ending, wait);
        if (unfinished.length === 0) continue;
      }
      const takers = isOfListener ? handling.takers : this.#backlog(handling, suspension, ending);
      for (const wait of takers) this.list(ending, wait);
    }
  }

  /** Omits the signals of code outside the block, and those that its code or the consumer has waited for. */
  #backlog(handling: Handling, { place, turn }: Suspension, ending: Step): string[] {
    const first = handling.interrupted ?? handling;
    const isOfSameWait = (it: Handling): boolean => namePath(it.wait) === namePath(first.wait);
    let backlog = handling.backlog().filter((it) => it.block.chain().includes(ending));
    const isOwn = (it: Handling): boolean =>
      (it !== first && it.isAnswer) || (it !== handling && it.block === ending && !!it.task?.isMain);
    const poll = this.replay.listeners.pollOf(handling, ending);
    const isGatedPoll = poll && ![...handling.idlePlaces].some((it) => isInSameLoop(it, place));
    if (isGatedPoll || (handling.isAnswer && isOwn(first))) {
      // A poll or a listener behind a gate may have no queue, so other signals count only up to its last step.
      const lastTurn = poll?.turn ?? turn;
      backlog = backlog.filter((it) => it.turn >= first.turn && (isOfSameWait(it) || it.turn <= lastTurn));
    }
    // The result of a race or a scope has the takers of the waits in it.
    const ownTakers = new Set(backlog.filter(isOwn).flatMap(({ takers }) => takers));
    return backlog
      .filter((it) => !isOwn(it))
      .flatMap((it) => {
        const round = it.receipts.flatMap(({ takers }) => takers).filter((wait) => !ownTakers.has(wait));
        return isOfSameWait(it) ? [...round, ...it.takers] : round;
      });
  }

  /** A wait that began for an earlier signal, or for none, is like a lock to the handler of a later one. */
  #waitsIn(step: Step): Wait[] {
    const { work, block, spec, result, handling } = step;
    const waits = [...(block?.open ?? [])].flatMap((inner) => this.#waitsIn(inner));
    if (!work) return waits;
    const isWait = spec.kind === "await" || result?.isRevocable || hasOpenWait(step);
    if (step.isCancelled) waits.push({ work, turn: Infinity });
    else if (isWait) waits.push({ work, turn: handling?.turn ?? 0, signals: this.replay.listeners.signalsOf(step) });
    return waits;
  }

  /** Call it before the entry that ends the block. */
  list(block: Step, wait: string): void {
    const { replay } = this;
    const step = `${block.key}.${UNHANDLED}@u${hash(wait)}`;
    if (block.isPast || this.#listed.has(wait) || replay.journal.ownSteps.has(step)) return;
    this.#listed.add(wait);
    const spec = JSON.stringify({ kind: "value", source: "orbit-sdk" });
    replay.outbox.push(block, { action: "add", step, spec, payload: JSON.stringify(wait) });
    replay.warn(`${block.key} ends, and may not have handled the signal of ${wait}, so that becomes an open item`);
  }
}

/** A promise at which code may be idle, if its own signal has arrived in this turn or before. */
interface Wait {
  work: Work;
  turn: number;
  /** The names of the awaited signals. Absent for a cancelled step and for `continueAsNew`. */
  signals?: string[];
}

function suspensionsIn({ block }: Step): Suspension[] {
  return block ? [...block.suspensions, ...[...block.open].flatMap(suspensionsIn)] : [];
}

function hasOpenWait({ block }: Step): boolean {
  return [...(block?.open ?? [])].some((it) => it.spec.kind === "await" || it.result?.isRevocable || hasOpenWait(it));
}

/** The promises that depend on these waits, each with the highest turn. */
function waitingCode(waits: Wait[]): Map<Work, number> {
  const turns = new Map<Work, number>();
  for (const { work: first, turn } of waits.sort((a, b) => b.turn - a.turn || 0)) {
    for (let stack = [first], work; (work = stack.pop());) {
      if (turns.has(work)) continue;
      turns.set(work, turn);
      for (const user of work.users) stack.push(user);
      if (work.isDerived && work.creator) stack.push(work.creator);
    }
  }
  return turns;
}

/** True for the loser of a native race, unless the signal was received inside that loser. */
function isGivenUp(work: Work, { work: wait }: Handling): boolean {
  const losers = [...work.beneficiaries()].filter(({ isLosing }) => isLosing);
  const receivers = new Set(losers.length > 0 ? wait?.beneficiaries() : []);
  return losers.some((loser) => !receivers.has(loser));
}
