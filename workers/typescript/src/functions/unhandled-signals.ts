// Lists the signals that the code has received but may not have handled, so that the node shows them as open items.
//
// The handling of a signal is unfinished at the end of a block if background code for it is still suspended, whatever
// it waits for. Such code is only idle if it waits for its signal again, is back where a signal has woken it, as a
// consumer is at its empty queue, has nothing left to do after its wait, or has been given up.
//
// A *consumer* is code that a signal's handler has woken. Its queue is invisible. So if one is stopped while it is not
// idle, all signals of background code are listed, from the last moment at which all background code was idle.
// `BusyConsumers` finds the signals of one that no signal has woken at its queue.
import { scope } from "../scope.js";
import { type Work, workOf } from "./beneficiaries.js";
import { BusyConsumers, loopsBetweenIterations } from "./busy-consumers.js";
import { isInItem, takeAt } from "./consumer-loops.js";
import { blocksAround } from "./finished-blocks.js";
import type { Cause, Handling, Origin } from "./listeners.js";
import type { Observer } from "./promise-graph.js";
import type { StepRecord } from "./protocol.js";
import type { Replay } from "./replay.js";
import { functionAt } from "./source-syntax.js";
import { isDoneAtNextWait } from "./source-text.js";
import { hash } from "./spec.js";
import type { Step } from "./step.js";

const UNHANDLED = "unhandled_signal";
/** A check for idleness visits all open steps. With this many, only every second signal has one, and so on. */
const STEPS_PER_CHECK = 100;

/** An `await` or a callback whose code has not run yet. */
export interface Suspension {
  work: Work;
  place: string;
  turn: number;
  block: Step;
  cause?: Cause;
  isPoll: boolean;
}

/** A block that was cancelled, has lost a race or has failed. */
interface Stop {
  block: Step;
  reason: "cancel" | "failure";
  suspensions: Set<Suspension>;
  loops: Step[];
  waits: Wait[];
}

export class UnhandledSignals implements Observer {
  /** The code that continues as new, and its promise, which never settles. */
  readonly continuing: Work[] = [];
  readonly #suspensions = new WeakMap<object, Suspension>();
  readonly #listed = new Set<string>();
  /** The stops of this turn. Their code runs on until it blocks, and may become idle on the way. */
  readonly #stops: Stop[] = [];
  /** The backlogs of the failed blocks. A redrive continues those, unless the function has gone on. */
  readonly #failures = new Map<Step, string[]>();
  readonly #busy: BusyConsumers;
  #newest?: Handling;
  /** The first signal since all background code was idle. */
  #oldest?: Handling;
  #omittedChecks = 0;

  constructor(private readonly replay: Replay) {
    this.#busy = new BusyConsumers(replay);
  }

  /** True if the end of this block must wait for the end of the turn, because code may become idle until then. */
  delaysEndOf(block: Step): boolean {
    return this.#stops.length > 0 || this.#backlogOfBusy(block).length > 0;
  }

  origin(): Origin {
    return this.replay.listeners.origin();
  }

  onSuspend(promise: object, place: string, { cause, pollTurn }: Origin): void {
    const block = scope.getStore()?.code?.step;
    const owner = block?.block ?? this.#stops.find((stop) => block?.chain().includes(stop.block));
    if (!block || !owner) return;
    const isPoll = pollTurn !== undefined;
    const suspension = { work: workOf(promise), place, turn: this.replay.turn, block, cause, isPoll };
    this.#suspensions.set(promise, suspension);
    owner.suspensions.add(suspension);
  }

  onResume(promise: object): void {
    const suspension = this.#suspensions.get(promise);
    if (!suspension) return;
    this.#suspensions.delete(promise);
    suspension.block.block?.suspensions.delete(suspension);
    for (const stop of this.#stops) stop.suspensions.delete(suspension);
    this.replay.listeners.onResume(suspension);
  }

  /** Call it while the step is still open. */
  beforeDelivery(step: Step, { error }: StepRecord): void {
    if (error) this.onStop(step, "failure");
    else if (step.spec.kind === "race") this.onStop(step, "cancel");
    const isSignal = !error && (step.spec.kind === "await" || this.replay.listeners.hasWaits(step));
    if (isSignal && this.#oldest && this.#isAllIdle()) this.#oldest = undefined;
  }

  onSignal(step: Step, handling: Handling): void {
    // The result of the race passes it on.
    if (handling.block.spec.kind === "race") return;
    if (!handling.isOfMain(this.replay.root)) {
      handling.oldest = this.#oldest ??= handling;
      this.#busy.onSignal(step, handling);
    }
    if (this.#newest) this.#newest.next = handling;
    this.#newest = handling;
  }

  /** Call it before the block is left, unless it returns. */
  onStop(block: Step, reason: Stop["reason"]): void {
    if (!block.block || !block.parent) return;
    this.#noteLoops(block);
    if (!this.#newest) return;
    const suspensions = new Set(suspensionsIn(block));
    this.#stops.push({ block, reason, suspensions, loops: loopsBetweenIterations(block), waits: this.#waitsOf(block) });
  }

  /** Call it at the end of each turn. */
  review(): void {
    for (const stop of this.#stops.splice(0)) {
      const { block, reason, suspensions, waits } = stop;
      const consumers = [...suspensions].filter((it) => mayHandle(it) && isOfConsumer(it, block));
      const backlog = [
        ...this.#backlogOfBusy(block, stop),
        ...(consumers.length > 0 ? backlogOf(consumers.filter(unfinishedTest(waits)), block) : []),
      ];
      if (backlog.length === 0) continue;
      if (reason === "cancel") this.#listBacklog(block, backlog);
      else this.#failures.set(block, backlog);
    }
  }

  /** Call it when the code requests a step, or ends a block. */
  onProgress(ending?: Step): void {
    for (const [block, backlog] of this.#failures) {
      if (this.replay.open.get(block.key) && ending !== this.replay.root) continue;
      this.#failures.delete(block);
      this.#listBacklog(block, backlog);
    }
  }

  /** Call it before the entry that ends the block. Code that was suspended after `lastTurn` may still go on. */
  listUnfinished(ending: Step, lastTurn: number): void {
    this.onProgress(ending);
    this.#noteLoops(ending);
    // The worker that has recorded this return has made the reports.
    if (ending.isPast && ending.result && !ending.result.error) return;
    this.#listBacklog(ending, this.#backlogOfBusy(ending));
    const suspensions = suspensionsIn(ending).filter((suspension) => {
      const { turn, block, cause } = suspension;
      if (turn > lastTurn || !mayHandle(suspension)) return false;
      if (this.replay.listeners.isInBackground({ ...cause!, chain: () => block.chain() }, ending)) return true;
      // One signal may have woken both the ending code and a consumer.
      return isOfConsumer(suspension, ending, ending.main);
    });
    if (suspensions.length === 0) return;
    const unfinishedOf = unfinishedTest(this.#waitsOf(ending));
    const consumers = [];
    for (const suspension of suspensions) {
      const unfinished = unfinishedOf(suspension);
      for (const wait of unfinished ?? []) this.list(ending, wait);
      if (unfinished && (!suspension.cause!.isOfListener || isOfConsumer(suspension, ending)))
        consumers.push(suspension);
    }
    this.#listBacklog(ending, backlogOf(consumers, ending));
  }

  #noteLoops(block: Step): void {
    if (!this.replay.hasSignals || !block.block?.open.size) return;
    const continuing = waitingCode(this.continuing.map((work) => ({ work, turn: 0 })));
    const stopped = suspensionsIn(block).filter(({ work }) => !continuing.has(work));
    this.replay.pending.stoppedLoops.onStop(block, stopped, (work) => waitingCode([{ work, turn: 0 }]));
  }

  /** Leaves out the code that continues as new, and each consumer that was woken at its queue, with its callers. */
  #backlogOfBusy(ending: Step, stop?: Stop): string[] {
    if (!this.#busy.hasSignals) return [];
    const stopped = [...(stop?.suspensions ?? suspensionsIn(ending))];
    const { root } = this.replay;
    const woken = [...stopped, ...suspensionsIn(root)].filter((it) => hasWaitedForQueue(it, root));
    const handlings = new Set(woken.map(({ cause }) => cause!.handling));
    const works = [...this.continuing, ...woken.map(({ work }) => work)];
    const callers = waitingCode(works.map((work) => ({ work, turn: 0 })));
    const busy = stopped.filter(({ cause, work }) => !(cause && handlings.has(cause.handling)) && !callers.has(work));
    return this.#busy.backlogOf(busy, stop?.loops ?? loopsBetweenIterations(ending), ending);
  }

  /** The function holds these reports, because the node ignores those in a block that it has stopped. */
  #listBacklog(ending: Step, waits: string[]): void {
    const { root } = this.replay;
    if (root.block) for (const wait of waits) this.list(root, wait, ending);
  }

  #isAllIdle(): boolean {
    const { root, open } = this.replay;
    if (++this.#omittedChecks * STEPS_PER_CHECK <= open.waiting) return false;
    this.#omittedChecks = 0;
    const isMain = ({ cause, work }: Suspension): boolean =>
      cause!.handling.isOfMain(root) || work.owner.readers().has(root.main!);
    const suspensions = suspensionsIn(root).filter((it) => mayHandle(it) && !isMain(it));
    return suspensions.length === 0 || !suspensions.some(unfinishedTest(this.#waitsOf(root)));
  }

  #waitsOf({ block }: Step): Wait[] {
    return [
      ...this.continuing.map((work): Wait => ({ work, turn: Infinity })),
      ...[...block!.open].flatMap((step) => this.#waitsIn(step)),
    ];
  }

  /** A wait that began for an earlier signal, or for none, is like a lock to the handler of a later one. */
  #waitsIn(step: Step): Wait[] {
    const { work, block, spec, result, handling } = step;
    const waits = [...(block?.open ?? [])].flatMap((inner) => this.#waitsIn(inner));
    if (!work) return waits;
    const hasWaited = !block && this.replay.listeners.hasWaits(step);
    const isWait = spec.kind === "await" || result?.isRevocable || hasWaited || hasOpenWait(step);
    if (step.isCancelled) waits.push({ work, turn: Infinity });
    else if (isWait) waits.push({ work, turn: handling?.turn ?? 0, signals: this.replay.listeners.signalsOf(step) });
    return waits;
  }

  /** Call it before the entry that ends the block. */
  list(block: Step, wait: string, ending = block): void {
    const { replay } = this;
    const name = `${UNHANDLED}@u${hash(wait)}`;
    const step = `${block.key}.${name}`;
    const isRecorded = [block.key, ...blocksAround(wait)].some((it) => replay.journal.ownSteps.has(`${it}.${name}`));
    if (block.isPast || this.#listed.has(wait) || isRecorded) return;
    this.#listed.add(wait);
    const spec = JSON.stringify({ kind: "value", source: "orbit-sdk" });
    replay.outbox.push(block, { action: "add", step, spec, payload: JSON.stringify(wait) });
    replay.warn(`${ending.key} ends, and may not have handled the signal of ${wait}, so that becomes an open item`);
  }
}

/** A promise at which code may be idle, if its own signal has arrived in this turn or before. */
interface Wait {
  work: Work;
  turn: number;
  /** The names of the awaited signals. Absent for a cancelled step and for `continueAsNew`. */
  signals?: string[];
}

/** True if a signal has led to this code, and it is not back where that signal has woken it. */
function mayHandle({ place, cause }: Suspension): boolean {
  return !!cause && !cause.handling.idlePlaces.has(place);
}

/** False if a signal has woken it only at a gate before its loop, or in the middle of an item. */
function hasWaitedForQueue(suspension: Suspension, root: Step): boolean {
  const { place, cause } = suspension;
  const isQueue = (it: string): boolean => it === place || (isInItem(it, place) && !takeAt(it)?.removes);
  return !!cause && [...cause.handling.idlePlaces].some(isQueue) && isOfConsumer(suspension, root);
}

/** True if its signal has woken this code inside the block, or has woken the code that has started it. */
function isOfConsumer({ work, block, cause }: Suspension, around: Step, except?: Work): boolean {
  const { handling } = cause!;
  const woken = [handling, handling.interrupted].flatMap((it) => it?.consumersIn(around) ?? []);
  const consumers = except ? woken.filter((it) => !it.readers().has(except)) : woken;
  if (consumers.length === 0) return false;
  const works = [work, ...block.chain().flatMap((it) => it.work ?? [])];
  return works.some((first) => first.beneficiaries().some((it) => consumers.includes(it.owner)));
}

/** The waits whose signals these consumers may hold, except those that they or the main code have waited for. */
function backlogOf(consumers: Suspension[], ending: Step): string[] {
  const firsts = new Set(consumers.map(({ cause }) => cause!.handling.interrupted ?? cause!.handling));
  let oldest: Handling | undefined;
  for (const first of firsts) if (first.oldest.turn < (oldest?.turn ?? Infinity)) oldest = first.oldest;
  // Code that has only passed a gate of the main code may be a listener, which has no queue.
  const isGated = ({ cause }: Suspension): boolean =>
    cause!.handling.isAnswer && !!cause!.handling.interrupted?.isOfMain(ending);
  const lastTurn = consumers.reduce((last, it) => Math.max(last, isGated(it) ? it.turn : Infinity), 0);
  const waits = [];
  for (let it = oldest; it && it.turn <= lastTurn; it = it.next) {
    // The result of that block has the same takers.
    const isPassedOn = it.task?.isMain && !it.block.block && !it.mayBeStored && it.woken.size === 0;
    if (isPassedOn || it.isOfMain(ending) || (it.isAnswer && !firsts.has(it))) continue;
    for (const { takers } of it.receipts) for (const wait of takers) waits.push(wait);
  }
  return waits;
}

/** The test returns the waits whose signals suspended code has received and not finished, or undefined if it is idle. */
function unfinishedTest(waits: Wait[]): (suspension: Suspension) => string[] | undefined {
  const waiting = waitingCode(waits);
  const givenUp = waitingCode(waits.filter(({ signals }) => !signals));
  const waitingFor = new Map<string, Map<Work, number>>();
  for (const signal of new Set(waits.flatMap(({ signals = [] }) => signals))) {
    waitingFor.set(signal, waitingCode(waits.filter(({ signals }) => signals?.includes(signal))));
  }
  return (suspension) => {
    const { work, cause } = suspension;
    const { handling, isOfListener } = cause!;
    if (givenUp.has(work) || isGivenUp(work, handling)) return undefined;
    const own = isOfListener ? handling.takers : [];
    const hasItem = !isOfListener && !!handling.interrupted;
    if (hasItem || (waiting.get(work) ?? 0) < handling.turn) return own;
    // A helper may wait for another signal on behalf of code that is back at its own.
    const dependents = [...waitingCode([{ work, turn: 0 }]).keys()];
    const isBack = (signal: string): boolean =>
      dependents.some((it) => (waitingFor.get(signal)?.get(it) ?? 0) >= handling.turn);
    if (handling.receipts.some(({ signals }) => signals.some(isBack))) return undefined;
    // The text of a listener says nothing about its consumer. Without an effect, a trial judges a listener's signal.
    const isJudged = !handling.hasEffect && !handling.task?.isMain;
    if (!isJudged && dependents.some((it) => handling.woken.has(it.owner))) return own;
    const unfinished = handling.receipts.filter((it) => !(it.place && isDoneAtNextWait(functionAt(it.place), it)));
    if (unfinished.length === 0) return undefined;
    return isOfListener ? [...unfinished.flatMap(({ takers }) => takers), ...own] : [];
  };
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
