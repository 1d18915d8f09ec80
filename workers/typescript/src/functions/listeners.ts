// Delays a return or `continueAsNew` until the background code has handled the signals that it has received.
//
// A step handles a signal if that signal, or the result of a step that handles it, has led to it. While such a step is
// open, the block is ending: its code goes on, but gets no further signal. Code still handles its signal after it has
// waited for a lock or another promise, whatever has released it. A poll that only gets a lock from a handler does not
// take over that signal.
import { parse } from "../json.js";
import { scope } from "../scope.js";
import type { Work } from "./beneficiaries.js";
import { isInItem } from "./consumer-loops.js";
import { blocksAround, namePath } from "./finished-blocks.js";
import { BLOCKS, isOwnStep, nameOf, specOf } from "./journal.js";
import { isAbandoned } from "./losers.js";
import { resumedOrigin, runningStrand, type Strand } from "./promise-graph.js";
import { iterationOf, type StepRecord } from "./protocol.js";
import type { Replay } from "./replay.js";
import type { Step } from "./step.js";
import { SLEEPS } from "./transcript.js";
import type { Suspension } from "./unhandled-signals.js";

// Beyond one of these, the code after a signal counts as an endless poll, which would hold the end for ever.
const MAX_STEPS = 1_000;
const MAX_REPEATED_SLEEPS = 20;
const MAX_REPEATED_SLEEP_MS = 60_000;
// Each further signal may be an item in a queue. It allows one more repetition of a short sleep, and this many steps.
const STEPS_PER_SIGNAL = 100;
/** The `excerpt` of a clock reading that the node does not hold, so that no later signal overtakes its handler. */
const HANDLER = "handler";

/** A signal that a listener has received. */
export interface Receipt {
  /** The names of the signals that it has waited for there. */
  signals: string[];
  takers: string[];
  /** The beginning of the JavaScript function that has waited. */
  place?: string;
  /** That code has received no signal before. */
  isFirst: boolean;
}

/** The work that one signal has led to. */
export class Handling {
  /** The positions at which its code has nothing left to do, because that is where a signal has woken it. */
  readonly idlePlaces = new Set<string>();
  /** The functions that it has woken through a queue, a lock or an event, each with its block. */
  readonly woken = new Map<Work, Step>();
  /** The oldest signal that its consumer may hold: the first since all background code was idle. */
  oldest: Handling = this;
  /** The next signal of the run. */
  next?: Handling;
  /** The code that has received it may store it outside its block. */
  mayBeStored = false;
  /** Set if it has woken a consumer in the middle of an item: the signal that had woken the consumer at its queue. */
  interrupted?: Handling;
  /** That consumer has waited for this signal itself, as for an approval. It does not become a listener. */
  isAnswer = false;
  /** Its signal comes last. Before it are those that the same code has received since it last came back to a wait. */
  receipts: Receipt[] = [];
  /** Its signal has led to a step with an effect. */
  hasEffect = false;
  #excess = 0;
  #steps = 0;
  readonly #sleeps = new Map<string, number>();

  constructor(
    /** The key of the wait. */
    readonly wait: string,
    /** The block around the wait. */
    readonly block: Step,
    readonly task: Strand | undefined,
    readonly turn: number,
    /** The handling that has led to the wait. */
    readonly previous: Cause | undefined,
    /** The beginning of the JavaScript function that has waited. */
    readonly place: string | undefined,
    /** The promise of the wait. */
    readonly work: Work | undefined,
    /** The keys of the waits that have taken its signals. They differ from `wait` if that is a block. */
    readonly takers: string[],
  ) {}

  /** Call it when a result of this handling resumes code. */
  onWake({ place, turn, cause, isPoll }: Suspension): void {
    if (turn >= this.turn && (cause || isPoll)) return;
    if (cause?.isOfListener && !this.follows(cause)) return;
    const busy = cause && !cause.isOfListener && !cause.handling.idlePlaces.has(place) ? cause.handling : undefined;
    // A consumer that this signal has woken in the middle of an item is only idle back at its queue.
    if (busy && [...busy.idlePlaces].some((it) => isInItem(it, place))) {
      const first = busy.interrupted ?? busy;
      if (first.turn < (this.interrupted ?? this).turn) this.interrupted = first;
      this.isAnswer ||= this.previous?.handling === busy && !this.previous.isOfListener;
    } else {
      this.idlePlaces.add(place);
    }
    for (const earlier of busy?.idlePlaces ?? []) this.idlePlaces.add(earlier);
  }

  /** True if the main code of this block, or of one around it, has waited for the signal. */
  isOfMain(block: Step): boolean {
    return !!this.task?.isMain && block.chain().includes(this.block);
  }

  /** The functions in this block that it has woken. The signals of the main code have no consumers. */
  consumersIn(block: Step): Work[] {
    if (this.isOfMain(block)) return [];
    return [...this.woken].filter(([, it]) => it.chain().includes(block)).map(([work]) => work);
  }

  /** Code that another signal has woken does not poll. */
  renew(): void {
    this.#excess = 0;
    this.#steps = 0;
    this.#sleeps.clear();
  }

  /** True if `earlier` has led to its wait. For a listener's code, only waits of such code count. */
  follows(earlier: Cause): boolean {
    let it: Cause | undefined = { handling: this, isOfListener: true };
    while (it && it.handling.turn > earlier.handling.turn) {
      it = it.handling.previous;
      if (earlier.isOfListener && !it?.isOfListener) return false;
    }
    return it?.handling === earlier.handling;
  }

  /** Call it with the result of the step, when it is known whether a sleep is only a time limit. */
  add(step: Step): void {
    this.#excess = Math.max(this.#excess, (++this.#steps + 1 - MAX_STEPS) / STEPS_PER_SIGNAL);
    if (!SLEEPS.includes(step.spec.kind) || isTimeLimit(step)) return;
    this.#excess = this.excess(step);
    this.#sleeps.set(namePath(step.key), this.#repeats(step) + 1);
  }

  /** The number of further signals without which this open step shows that the code polls. */
  excess(step: Step): number {
    const repeats = this.#repeats(step);
    const allowed = Math.min(MAX_REPEATED_SLEEPS, Math.floor(MAX_REPEATED_SLEEP_MS / (step.spec.ms ?? 0)));
    return Math.max(this.#excess, repeats > 0 && allowed === 0 ? Infinity : repeats - allowed);
  }

  #repeats(step: Step): number {
    return this.#sleeps.get(namePath(step.key)) ?? 0;
  }
}

/** The signal that a piece of code handles. */
export interface Cause {
  handling: Handling;
  /** The code is the listener that has received the signal, or was started by it. */
  isOfListener: boolean;
}

/** The results that have led to a piece of code. */
export interface Origin {
  cause?: Cause;
  /** The turn of its own newest result, if it has slept since it took over its cause, or without one. */
  pollTurn?: number;
  /** Its own newest sleep. */
  sleep?: Step;
  /** Since that sleep, it has got a lock from the handler of a listener. */
  hasLock?: boolean;
}

interface Ending {
  /** Sends the end. Returns false if it needs further turns. */
  finish: () => boolean;
  turn: number;
  /** The handling that has led to the end. */
  cause?: Handling;
}

export class Listeners {
  /** The handling of the newest result. */
  delivered?: Handling;
  /** Set if the newest result is that of a sleep. */
  #sleep?: Step;
  /** The number of signals that background code has received, by the name path of the wait. */
  readonly #received = new Map<string, number>();
  /** The promise of the newest result. */
  #result?: Work;
  /** The blocks in which a listener has received a signal, or has woken background code. */
  readonly #listened = new WeakSet<Step>();
  readonly #endings = new Map<Step, Ending>();
  /** The signals of the blocks that have waits, by name path. A replay does not enter the finished ones. */
  readonly #waitingBlocks = new Map<string, Set<string>>();
  /** The `takers` of the finished blocks, by key. */
  readonly #recordedTakers = new Map<string, string[]>();

  constructor(private readonly replay: Replay) {}

  /** True if a block has returned, and waits for its listeners. */
  get delaysEnd(): boolean {
    return this.#endings.size > 0;
  }

  /** Takes the records inside finished blocks. */
  noteFinishedBlocks(records: readonly StepRecord[]): void {
    this.replay.pending.noteRecords(records);
    for (const record of records) {
      const { step, seq, error } = record;
      const spec = specOf(record);
      if (spec.kind !== "await" || isOwnStep(step)) continue;
      this.#noteWait(step, spec.target!);
      for (const block of seq && !error ? blocksAround(step) : []) {
        if (!this.#recordedTakers.get(block)?.push(step)) this.#recordedTakers.set(block, [step]);
      }
    }
  }

  /**
   * A lock is a promise like any other, so the order tells it from a queue: a consumer waits before the signal
   * arrives, but a poll comes from its own sleep when the handler has begun already.
   */
  origin(): Origin {
    const origin = resumedOrigin() ?? {};
    const { cause, pollTurn } = origin;
    const handling = this.delivered;
    if (!handling || handling === cause?.handling) {
      const isPoll = !cause?.isOfListener && (!!this.#sleep || pollTurn !== undefined);
      if (!isPoll) return origin;
      if (!this.#sleep) return { ...origin, pollTurn: this.replay.turn };
      return { cause, pollTurn: this.replay.turn, sleep: isOfRunningCode(this.#sleep) ? this.#sleep : undefined };
    }
    if (pollTurn === undefined || handling.turn >= pollTurn) return { cause: this.#takeOver(cause, handling) };
    return origin.hasLock || handling.task?.isMain ? origin : { ...origin, hasLock: true };
  }

  /** If the running code has got a lock from a handler: the sleep from which it had come to that lock. */
  sleepBeforeLock(): Step | undefined {
    const { sleep, hasLock } = this.origin();
    return hasLock ? sleep : undefined;
  }

  /** Code takes over the handling of the result that wakes it, unless it is in the middle of another. */
  #takeOver(own: Cause | undefined, handling: Handling): Cause {
    if (own?.isOfListener && handling.follows(own)) return { handling, isOfListener: true };
    const isSignal = handling.turn === this.replay.turn;
    if (own?.isOfListener && isSignal) own.handling.renew();
    const isFree = !own || (!own.isOfListener && (isSignal || handling.follows(own) || isStartedByMain(own, handling)));
    if (!isFree) return own;
    const { task, isAnswer } = handling;
    const isOfListener = !!task && !task.isMain && !isAnswer && !!runningStrand()?.descendsFrom(task);
    return { handling, isOfListener };
  }

  onResume(suspension: Suspension): void {
    const { delivered } = this;
    const { cause, block, work, place, turn } = suspension;
    delivered?.onWake(suspension);
    if (!delivered || delivered === cause?.handling || turn === this.replay.turn) return;
    if (this.#result?.readers().has(work.owner)) return;
    delivered.woken.set(work.owner, block);
    if (!work.owner.readers().has(block.main!)) this.#listened.add(block);
    // An idle consumer keeps its earlier cause if the listener has run a step before it woke that consumer.
    const earlier = cause?.handling.idlePlaces.has(place) ? (cause.handling.interrupted ?? cause.handling) : undefined;
    const { oldest } = delivered.interrupted ?? delivered;
    if (earlier && earlier.oldest.turn < oldest.turn) earlier.oldest = oldest;
  }

  onRequest(step: Step): void {
    const { cause } = this.origin();
    step.handling = cause?.handling;
    step.isOfListener = !!cause?.isOfListener;
    step.strand = runningStrand();
    if (step.spec.kind === "await") this.#noteWait(step.key, step.spec.target!);
    if (step.spec.kind === "value" && step.isNew && this.#isInHandler(step)) {
      step.spec.excerpt = HANDLER;
      this.replay.outbox.amend(step);
    }
    const block = step.parent!;
    if (this.#endings.has(block) && step.isNew && !step.isPast && !this.isInBackground(step, block)) {
      this.replay.looseEnds.onIgnoredRequest(nameOf(step.key), () => step.spec.kind);
    }
  }

  /** True if a signal has led to the step, and it is not in the main code. */
  #isInHandler({ handling, strand, isOfListener }: Step): boolean {
    if (!handling || !strand || isOfListener) return isOfListener;
    const isInBlock = handling.block !== this.replay.root && !!handling.task && strand.descendsFrom(handling.task);
    // The member of a race runs beside the others, and must not lose because it reads the clock.
    const lineage = strand.lineage();
    return isInBlock || lineage.some((it) => it.group) || !lineage.some((it) => it.isMain);
  }

  onDelivery(step: Step, { error, payload }: StepRecord): void {
    this.delivered = step.handling;
    this.#result = step.work;
    this.#sleep = SLEEPS.includes(step.spec.kind) && !isTimeLimit(step) ? step : undefined;
    if (step.spec.kind !== "await") step.handling?.add(step);
    if (error || iterationOf(step.key)) return;
    // A block that begins in an ending one gets no signal.
    const isSignal = this.hasWaits(step) && this.#around(step).every(({ turn }) => step.turn <= turn);
    if (isSignal || step.spec.kind === "await") {
      const cause = step.handling && { handling: step.handling, isOfListener: step.isOfListener };
      const { key, parent, callers, work } = step;
      const takers = this.takersOf(step, payload);
      if (parent!.parent) (parent!.takers ??= []).push(...takers);
      const place = step.spec.kind === "await" ? callers[0]?.place : undefined;
      const newest = new Handling(key, parent!, taskOf(step), this.replay.turn, cause, place, work, takers);
      newest.receipts = this.#receiptsAfter(step, takers);
      this.delivered = newest;
      newest.mayBeStored = step.mayBeStored;
      this.replay.unhandled.onSignal(step, newest);
      if (!taskOf(step)?.isMain) this.#listened.add(parent!);
      if (taskOf(step)?.isMain && parent === this.replay.root) return;
      this.#received.set(namePath(key), (this.#received.get(namePath(key)) ?? 0) + 1);
    }
  }

  #receiptsAfter(step: Step, takers: string[]): Receipt[] {
    const { handling, isOfListener, callers, spec } = step;
    const place = spec.kind === "scope" ? undefined : callers[0]?.place;
    const signals = this.signalsOf(step);
    const earlier = handling && (isOfListener || handling.task === taskOf(step)) ? handling.receipts : [];
    const isBack = earlier.some((receipt) => receipt.signals.some((it) => signals.includes(it)));
    return [...(isBack ? [] : earlier), { signals, takers, place, isFirst: earlier.length === 0 }];
  }

  /** The names of the signals for which a wait or block waits. */
  signalsOf({ key, spec }: Step): string[] {
    return spec.kind === "await" ? [spec.target!] : [...(this.#waitingBlocks.get(namePath(key)) ?? [])];
  }

  takersOf({ key, spec, takers = [] }: Step, payload = "{}"): string[] {
    if (spec.kind === "await") return [key];
    const all = [...new Set([...(this.#recordedTakers.get(key) ?? []), ...takers])];
    if (spec.kind !== "race") return all;
    const { winner } = (parse(payload) ?? {}) as { winner?: string };
    return all.filter((it) => it.startsWith(`${key}.${winner}@`));
  }

  /** True if the code must not get this result, because its block is ending. */
  withholds(step: Step, result: StepRecord): boolean {
    const isUnrecorded = step.isPast && step.isNew && step.lateRoot !== step;
    return (bringsSignal(step, result) || isUnrecorded) && this.#around(step).length > 0;
  }

  /** Calls `finish` as soon as the listeners of the block are idle. Only the first end of a block counts. */
  end(block: Step, finish: () => boolean): void {
    if (this.#endings.has(block)) return;
    const store = scope.getStore() ?? {};
    const cause = this.origin().cause?.handling;
    this.#endings.set(block, { finish: () => scope.run(store, finish), turn: this.replay.turn, cause });
    const { transcript, looseEnds, options, pending, unhandled, turn } = this.replay;
    if (options.signalTrial?.block === block.key) options.signalTrial.finish = () => scope.run(store, finish);
    if (cause && block.parent) passOn(cause, block);
    transcript.onEnd(block);
    looseEnds.onReturn(block);
    // A listener may still act in this turn, for example because the end has released a lock.
    if (!this.#listened.has(block) && !pending.existIn(block) && !unhandled.delaysEndOf(block))
      this.#endIfIdle(block, turn - 1);
  }

  /** The keys of the waits whose signals have led to the end of the block. */
  causesOfEnd(block: Step): Set<string> {
    const keys = new Set<string>();
    for (let it = this.#endings.get(block)?.cause; it; it = it.previous?.handling) keys.add(it.wait);
    return keys;
  }

  /** Call it at the end of each turn. */
  review(): void {
    for (const block of [...this.#endings.keys()].sort((a, b) => b.depth - a.depth)) {
      this.#endIfIdle(block, this.replay.turn);
    }
  }

  /** Before `lastTurn` has ended, a block without open steps may be about to begin one. */
  isBusy(step: Step, ending: Step, lastTurn = this.replay.turn - 1): boolean {
    // The node would take back the result of this block if the code did not receive it.
    if (step.mayHaveStoredSignal && !step.block && !step.isStopping && !step.isPast) return true;
    const isPassive = step.spec.kind === "await" || bringsSignal(step, step.result) || isTimeLimit(step);
    if (isPassive || isOwnStep(step.key) || step.isCancelled || isAbandoned(step)) return false;
    if (step.block?.open.size) return [...step.block.open].some((inner) => this.isBusy(inner, ending, lastTurn));
    // Its code waits for a lock or an event.
    if (step.block && lastTurn === this.replay.turn && !this.#endings.has(step)) return false;
    if (this.hasWaits(step) && !step.block) return true;
    return this.isInBackground(step, ending) && !this.#isPolling(step);
  }

  #isPolling(step: Step): boolean {
    const { handling } = step;
    if (!handling) return false;
    // Any listener may fill the queue of other code.
    const waits = step.isOfListener ? [this.#received.get(namePath(handling.wait))] : [...this.#received.values()];
    const received = waits.reduce((sum: number, it) => sum + (it ?? 0), 0);
    return handling.excess(step) > Math.max(received - 1, 0);
  }

  /** `lastTurn` is the newest turn in which all code has blocked. */
  #endIfIdle(block: Step, lastTurn: number): void {
    const { replay } = this;
    const ending = this.#endings.get(block)!;
    if (replay.options.signalTrial?.block === block.key) return;
    if (block.block && !replay.failure) {
      const open = [...block.block.open];
      if (open.length > 0 && (this.#isBehind(block) || open.some((step) => this.isBusy(step, block, lastTurn)))) return;
      const poll = open.find((step) => this.#isPolling(step) && this.isInBackground(step, block));
      replay.unhandled.listUnfinished(block, lastTurn);
      if (!ending.finish()) return;
      if (poll && !block.isPast) replay.warn(`${poll.toString()} counts as an endless poll, so ${block.key} stops it`);
    }
    this.#endings.delete(block);
  }

  /** A replay skips finished blocks, so it may not see why the first run has waited. */
  #isBehind(block: Step): boolean {
    const { journal, options, root } = this.replay;
    if (block.isPast) return !!options.blockTrial?.hasMissingIn(block.key);
    return block === root ? !journal.isReplayed : !journal.isReplayedBelow(block.key);
  }

  /** True if the step handles a signal that the ending code has not waited for itself. */
  isInBackground(step: Pick<Step, "handling" | "isOfListener" | "chain">, ending: Step): boolean {
    const { handling } = step;
    if (!handling) return false;
    if (!handling.block.chain().includes(ending) && handling.consumersIn(ending).length === 0) return false;
    let passed = this.#endings.get(ending)?.cause;
    while (passed && passed.turn > handling.turn) passed = passed.previous?.handling;
    if (passed !== handling) return true;
    const { task } = handling;
    if (!task || (task.isMain && handling.block === ending)) return false;
    return step.isOfListener || step.chain().some((it) => taskOf(it) === task);
  }

  #noteWait(key: string, signal: string): void {
    for (const path of blocksAround(key).map(namePath)) {
      this.#waitingBlocks.set(path, (this.#waitingBlocks.get(path) ?? new Set<string>()).add(signal));
    }
  }

  hasWaits({ key, spec }: Step): boolean {
    return BLOCKS.includes(spec.kind) && this.#waitingBlocks.has(namePath(key));
  }

  #around(step: Step): Ending[] {
    return this.#endings.size === 0 ? [] : step.parent!.chain().flatMap((it) => this.#endings.get(it) ?? []);
  }
}

/** The outermost function that waits for the step. */
export function taskOf(step: Step): Strand | undefined {
  return step.strand?.lineage().at(-1);
}

/** A consumer that a signal has woken inside a block still handles it in the next iteration, or after the block. */
function passOn(handling: Handling, block: Step): void {
  const first = handling.interrupted ?? handling;
  if (first.consumersIn(block).length === 0) return;
  const parent = block.parent!;
  const step = parent.spec.kind === "race" ? parent : block;
  const isIteration = iterationOf(block.key) > 0;
  const consumer = isIteration ? parent.work : step.work?.outermostReader;
  if (!consumer || (!isIteration && step.work!.readers().has(step.parent!.main!)) || step.isOfListener) return;
  step.handling = handling;
  first.woken.set(consumer, step.parent!);
}

/** True if a listener wakes code that only has its cause because the main code has started it after a signal. */
function isStartedByMain({ handling: { task, woken } }: Cause, waker: Handling): boolean {
  return !!task?.isMain && woken.size === 0 && !waker.task?.isMain && !runningStrand()?.lineage().includes(task);
}

function bringsSignal(step: Step, result: StepRecord | undefined): boolean {
  return !!result?.isRevocable && !step.mayHaveStoredSignal;
}

/** True if the running function waits for the step, or was started by one that does. */
function isOfRunningCode({ strand }: Step): boolean {
  return !!strand?.lineage().some((it) => !it.isMain && runningStrand()?.descendsFrom(it));
}

/** True for a sleep that only bounds other steps. */
function isTimeLimit({ spec, parent, isRaced, handling }: Step): boolean {
  // After a signal inside the branch, a sleep is part of its handling.
  const isBranch =
    parent?.parent?.spec.kind === "race" && !parent.hasEffects && !handling?.block.chain().includes(parent);
  return SLEEPS.includes(spec.kind) && (isRaced || parent?.spec.kind === "race" || isBranch);
}
