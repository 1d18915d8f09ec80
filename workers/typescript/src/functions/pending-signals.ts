// Settles the signals that background code has received, when their block returns or continues as new.
//
// A signal is *pending* until it has led to an effect, or has reached the main code of its block. A pending signal is
// *unused* if the code does the same in a trial without it. An unused signal becomes an open item, unless:
//
//   Its helper has ended with it, and no body of a step can have seen it     it goes back to the buffer
//   It has no payload, and has only reset a timer                            handled
//   Its code stores it, and a later closure may read that                    handled
//   The signal of another listener has overwritten it                        handled
//   It only repeats the signal before it                                     handled
//
// Beyond the limits of trials, a pending signal counts as handled if its code plainly stores it. If the code does not
// repeat its run in a trial, a stored signal is an open item too. `StoppedLoops` narrows what counts as an effect.
import { parse } from "../json.js";
import { runningWork, type Work } from "./beneficiaries.js";
import { blocksAround, namePath } from "./finished-blocks.js";
import { mayStore, storedNames } from "./helper-code.js";
import { BLOCKS, isOwnStep, specOf } from "./journal.js";
import type { Handling } from "./listeners.js";
import { iterationOf, type StepRecord } from "./protocol.js";
import type { Replay } from "./replay.js";
import type { Search } from "./signal-trials.js";
import { declares, mayRead } from "./source-text.js";
import type { Step } from "./step.js";
import { StoppedLoops } from "./stopped-loops.js";
import { ACTIONS, PUBLICATIONS, SLEEPS, type StoppedStep, type Variation } from "./transcript.js";

const MAX_TRIALS = 64;
/**
 * The trial for a block replays the run up to that block, so a long `repeat` would take quadratic time. Beyond this
 * many turns, an activation makes trials at only a few ends.
 */
const MAX_TURNS_FOR_BLOCK = 200;
const MAX_COSTLY_ENDS = 8;

/** The result of a wait, or of a race or scope that has only waited. */
export interface Signal {
  step: Step;
  result: StepRecord;
  handling: Handling;
  /** It has led to a further step of any kind. */
  hasSteps?: boolean;
  /** The turns in which it has led to a new wait for the same signal, and to a timer. */
  waitTurn?: number;
  timerTurn?: number;
  /** The code that has published or set attributes for it. */
  publisher?: Work;
}

/** The state of the trials at one end. */
interface Ending {
  block: Step;
  outcome: string;
  trialsLeft: number;
  /** The keys of the unused signals so far. A further one must be unused without them too, as it may replace them. */
  omitted: string[];
  /** The code repeats the run if nothing varies. */
  isRepeatable?: boolean;
  /** The keys of the signals that a stopped loop may have in its queue, and the steps of those loops. */
  queued: Set<string>;
  stopped: StoppedStep[];
}

export class PendingSignals {
  readonly stoppedLoops: StoppedLoops;
  readonly #signals = new WeakMap<Handling, Signal>();
  /** The newest signal of each name path. */
  readonly #newest = new Map<string, Signal>();
  /** For each receiver, the turn of the newest signal for which it has begun an effect. */
  readonly #actedTurns = new WeakMap<Work, number>();
  /** The texts that no trial runs, each with the last step and turn in which it may have begun to read a variable. */
  readonly #closures = new Map<string, { step: Step; turn: number }>();
  /** The name paths of the finished blocks with an effect or a publication. */
  readonly #actingBlocks = new Set<string>();
  /** The last turn with the result of an inline step, or of a block that may have had one. */
  #bodyTurn = 0;
  #costlyEnds = 0;
  #hasWarned = false;

  constructor(private readonly replay: Replay) {
    this.stoppedLoops = new StoppedLoops(replay);
  }

  /** Takes the records inside finished blocks. A sample of those has every name path. */
  noteRecords(records: readonly StepRecord[]): void {
    for (const record of records) {
      const { kind } = specOf(record);
      if (!(ACTIONS.includes(kind) || PUBLICATIONS.includes(kind)) || isOwnStep(record.step)) continue;
      for (const block of blocksAround(record.step)) this.#actingBlocks.add(namePath(block));
    }
  }

  onRequest(step: Step): void {
    const { listeners, turn, hasSignals } = this.replay;
    const { kind, timeout_ms, deadline_ms } = step.spec;
    if (!hasSignals) return;
    this.stoppedLoops.onRequest(step);
    const isPublication = PUBLICATIONS.includes(kind);
    const isAction = ACTIONS.includes(kind) || (this.#mayHaveActed(step) && !this.replay.mayEnter(step));
    if (isAction || isPublication) for (const block of step.parent!.chain()) block.hasActed = true;
    if (kind === "inline") this.#noteClosures(step);
    for (const handling of [step.handling, listeners.delivered?.turn === turn ? listeners.delivered : undefined]) {
      if (!handling) continue;
      // A replay may not enter a further block, and then cannot tell a publication in it from an effect.
      const isBeside = step.parent === handling.block;
      if (isAction || (isPublication && !isBeside)) this.#onEffect(handling);
      const signal = this.#signals.get(handling);
      if (!signal) continue;
      signal.hasSteps = true;
      if (isPublication) (signal.publisher = runningWork()?.owner)?.keepOutcomes();
      const names = listeners.signalsOf(signal.step);
      if (listeners.signalsOf(step).some((name) => names.includes(name))) signal.waitTurn = turn;
      const isTimedRace = kind === "race" && step.bodies.some((body) => /\.sleep(?:Until)?\(/.test(String(body)));
      if (isBeside && (SLEEPS.includes(kind) || (timeout_ms ?? deadline_ms) || isTimedRace)) signal.timerTurn = turn;
    }
  }

  onDelivery(step: Step, result: StepRecord): void {
    const { listeners, turn, transcript, options, root } = this.replay;
    const { kind } = step.spec;
    if (!this.replay.hasSignals) return;
    const isBlock = BLOCKS.includes(kind);
    if (kind === "inline" || (isBlock && !result.isRevocable)) this.#bodyTurn = turn;
    if (isBlock && (options.isSampled || !transcript.enters(step.key))) this.#noteClosures(step);
    const handling = listeners.delivered;
    if (handling?.turn !== turn || !step.parent!.main || handling.takers.length === 0) return;
    const hasActed = step.isEntered ? step.hasActed : this.#mayHaveActed(step);
    if (kind === "repeat" || (hasActed && !result.isRevocable)) return;
    const signal = { step, result, handling };
    if (step.parent === root && isOfMain(signal)) return;
    this.#signals.set(handling, signal);
    this.#newest.set(namePath(step.key), signal);
    step.parent!.block?.signals.add(signal);
  }

  existIn(block: Step): boolean {
    return signalsIn(block).length > 0;
  }

  areStoredIn(block: Step): boolean {
    return this.#byReceiver(signalsIn(block)).some((pending) => pending.some((it) => this.#storedNames(it)));
  }

  /** True if the code of the wait stores its signal, and a closure that no trial runs may have read that since. */
  mayBeReadByClosure(wait: Step): boolean {
    const signal = [...wait.parent!.block!.signals].find(({ step }) => step === wait);
    return !!signal && this.#mayBeRead(signal);
  }

  /** Precedes the entry that ends the block with this outcome. */
  *settle(block: Step, outcome: string): Search<void> {
    const { transcript, listeners, unhandled, losers, turn } = this.replay;
    const signals = signalsIn(block);
    const isCostly = !!block.parent && transcript.turns.length > MAX_TURNS_FOR_BLOCK;
    const trialsLeft = isCostly && this.#costlyEnds >= MAX_COSTLY_ENDS ? 0 : MAX_TRIALS;
    const queued = new Set(signals.filter((it) => this.#mayBeQueued(it)).map(({ step }) => step.key));
    const stopped = queued.size > 0 ? this.stoppedLoops.steps() : [];
    const ending: Ending = { block, outcome, trialsLeft, omitted: [], queued, stopped };
    const causes = listeners.causesOfEnd(block);
    losers.forget(new Set(signals.map(({ step }) => step)));
    for (const { step } of signals) step.parent!.block!.signals.clear();
    const listed: Signal[] = [];
    const returned: Signal[] = [];
    // A signal that has ended the block in its own turn needs no trial.
    const hasEnded = ({ step, handling }: Signal): boolean => causes.has(step.key) && handling.turn === turn;
    for (const pending of this.#byReceiver(signals).filter((it) => !hasEnded(it.at(-1)!))) {
      const unused = yield* this.#unused(ending, pending);
      const isReturnable = (unused ?? pending).every((it) => mayGoBack(it, block));
      let left: Signal[];
      if (isReturnable && (unused ?? pending).every(({ step }) => !mayStore(step))) left = unused ?? pending;
      else if (unused) left = yield* this.#withoutExcuse(ending, unused);
      else left = this.#withoutTrial(ending, pending).filter((it) => !causes.has(it.step.key));
      for (const signal of left) {
        ending.omitted.push(...keysOf(signal));
        const isUnseen = !mayStore(signal.step) || (!!unused && !block.parent && !this.#hasBodySince(signal));
        (isReturnable && isUnseen ? returned : listed).push(signal);
      }
    }
    if (isCostly && ending.trialsLeft < trialsLeft) this.#costlyEnds++;
    // This comes last, because a trial lacks the results that have gone back.
    for (const { step } of returned.sort(byTurn)) this.replay.signals.takeBack(step);
    for (const { handling } of listed.sort(byTurn)) for (const wait of handling.takers) unhandled.list(block, wait);
  }

  #mayHaveActed({ key, spec }: Step): boolean {
    return BLOCKS.includes(spec.kind) && this.#actingBlocks.has(namePath(key));
  }

  /** An effect handles its signal, and those that have led to the wait for it. */
  #onEffect(handling: Handling): void {
    const receiver = handling.hasEffect ? undefined : runningWork()?.owner.outermostReader;
    if (receiver) this.#actedTurns.set(receiver, handling.turn);
    for (let it: Handling | undefined = handling; it && !it.hasEffect; it = it.previous?.handling) {
      it.hasEffect = true;
      it.block.block?.signals.delete(this.#signals.get(it)!);
      this.#signals.delete(it);
    }
  }

  #noteClosures(step: Step): void {
    const codes = this.#newest.size > 0 ? (iterationOf(step.key) ? step.parent! : step).bodies : [];
    for (const code of codes) this.#closures.set(String(code), { step, turn: this.replay.turn });
  }

  /** The pending signals of each receiver, oldest first. The receiver with the newest signal comes first. */
  #byReceiver(signals: Signal[]): Signal[][] {
    const groups = [...Map.groupBy(signals.sort(byTurn), ({ step }) => step.work?.outermostReader ?? step).values()];
    const isHandled = (signal: Signal): boolean => isAcknowledged(signal) && !this.#mayBeQueued(signal);
    const pending = groups.map((group) =>
      group.slice(group.findLastIndex(isHandled) + 1).filter((it) => !this.#hasActed(it.handling) && !isBeat(it)),
    );
    return pending.filter(({ length }) => length > 0).sort((a, b) => byTurn(b.at(-1)!, a.at(-1)!));
  }

  #mayBeQueued({ step }: Signal): boolean {
    return this.stoppedLoops.mayConsume(step) && mayStore(step);
  }

  /** True if the receiver of this signal has itself begun an effect for it, or for a later one. */
  #hasActed({ work, turn }: Handling): boolean {
    const receiver = work?.outermostReader;
    return !!receiver && (this.#actedTurns.get(receiver) ?? 0) >= turn;
  }

  /** The newest signals without which the code does the same. Undefined if no trial can tell. */
  *#unused(ending: Ending, pending: Signal[]): Search<Signal[] | undefined> {
    const { block, trialsLeft, isRepeatable } = ending;
    const newest = pending.at(-1)!;
    if (trialsLeft <= 0 || isRepeatable === false || !this.replay.transcript.has(newest.step)) return undefined;
    // A trial ends with the block, and cannot see the code that reads such a variable later.
    const names = block.parent && this.#storedNames(newest, block);
    if (names && (names.length === 0 || !names.every((name) => declares(block.code, name)))) return undefined;
    if (!(yield* areUnused(ending, pending.slice(-1)))) {
      ending.isRepeatable ??= yield* isSame(ending, {});
      return ending.isRepeatable ? [] : undefined;
    }
    ending.isRepeatable = true;
    let found = 1;
    for (let limit = pending.length; found < limit;) {
      const count = Math.ceil((found + limit) / 2);
      if (yield* areUnused(ending, pending.slice(-count))) found = count;
      else limit = count - 1;
    }
    return pending.slice(-found);
  }

  /** The signals that do not count as handled, although no trial has shown that they are unused. */
  #withoutTrial({ isRepeatable, trialsLeft }: Ending, pending: Signal[]): Signal[] {
    if (isRepeatable === false) return pending;
    const stored = pending.findLast((it) => this.#storedNames(it))?.step;
    if (stored && (trialsLeft <= 0 || !this.replay.transcript.has(stored)) && !this.#hasWarned) {
      this.#hasWarned = true;
      this.replay.warn(
        `no trial can tell whether the signal of ${stored.key} has had an effect, so it counts as handled`,
      );
    }
    return pending.filter((it) => !this.#storedNames(it));
  }

  /** Removes the unused signals that a closure may have read, that are overwritten, or that repeat an earlier one. */
  *#withoutExcuse(ending: Ending, unused: Signal[]): Search<Signal[]> {
    const count = unused.findLastIndex((it) => this.#mayBeRead(it)) + 1;
    let left = unused.slice(count);
    for (const other of [...this.#newest.values()].sort(byTurn).reverse()) {
      const moved = left.filter((it) => byTurn(it, other) < 0);
      if (moved.length === 0 || ending.trialsLeft <= 0) break;
      const isHeld = other.step.result === other.result && !!other.step.parent!.block;
      if (!isHeld || !this.replay.transcript.has(other.step) || unused.includes(other) || isOfMain(other)) continue;
      const later = left.slice(moved.length);
      const variation = { omitted: later.flatMap(keysOf), moved: moved.flatMap(keysOf), after: other.step.key };
      if (!(yield* isSame(ending, variation))) left = later;
    }
    return left.length === unused.length && (yield* this.#areRepetitions(ending, left)) ? [] : left;
  }

  /** True if the first of these signals, and the first with a new payload, could each replace the one before them. */
  *#areRepetitions(ending: Ending, unused: Signal[]): Search<boolean> {
    const [first] = unused;
    const previous = first?.handling.previous?.handling;
    const wait = previous && this.replay.transcript.steps.get(previous.wait);
    // After a flush, an equal payload begins the next batch.
    if (!wait || this.#hasActed(previous) || wait.spec.kind === "scope" || wait.mayHaveStoredSignal) return false;
    if (namePath(wait.key) !== namePath(first.step.key) && (wait.spec.target ?? 0) !== first.step.spec.target) {
      return false;
    }
    // Only a different payload can show that the code ignores it. An equal one may be a second amount.
    if (hasPayload(first) && first.result.payload === wait.result?.payload) return false;
    const different = unused.find(({ result }) => result.payload !== wait.result?.payload);
    for (const { step, result } of new Set([first, different ?? first])) {
      const variation = { omitted: unused.flatMap(keysOf), moved: [wait.key], after: step.key, replacement: result };
      if (!(yield* isSame(ending, variation))) return false;
    }
    const earlier = previous.previous?.handling.wait;
    return !earlier || namePath(earlier) !== namePath(wait.key) || !(yield* areCounted(ending, earlier, wait, unused));
  }

  get #handler(): unknown {
    return Reflect.get(this.replay.definition, "handler");
  }

  #mayBeRead(signal: Signal): boolean {
    const closures = [...this.#closures].filter(
      ([, { step, turn }]) => turn >= signal.handling.turn && !this.stoppedLoops.hasRequested(step),
    );
    const names = closures.length > 0 && this.#storedNames(signal);
    return !!names && closures.some(([text]) => mayRead(text, names, this.#handler));
  }

  #storedNames({ step }: Signal, block?: Step): string[] | undefined {
    const around = block ? [block.code] : [this.#handler, ...step.chain().map(({ code }) => code)];
    return storedNames(step, around);
  }

  #hasBodySince({ handling }: Signal): boolean {
    return this.#bodyTurn > handling.turn || this.replay.open.some(({ inline }) => !!inline);
  }
}

function* isSame(ending: Ending, variation: Variation): Search<boolean> {
  ending.trialsLeft--;
  const { omitted = [], moved = [] } = variation;
  const stopped = [...omitted, ...moved].some((key) => ending.queued.has(key)) ? ending.stopped : undefined;
  return (yield { ...variation, stopped }).matches(ending.outcome);
}

function* areUnused(ending: Ending, signals: Signal[]): Search<boolean> {
  const omitted = signals.flatMap(keysOf);
  if (!(yield* isSame(ending, { omitted }))) return false;
  return ending.omitted.length === 0 || (yield* isSame(ending, { omitted: [...ending.omitted, ...omitted] }));
}

/** True if the code needs the two signals before these, but any two. It then treats them like the entries of a queue. */
function* areCounted(ending: Ending, earlier: string, previous: Step, unused: Signal[]): Search<boolean> {
  const omitted = unused.flatMap(keysOf);
  if (!(yield* isSame(ending, { omitted, moved: [earlier, previous.key], before: unused[0]!.step.key }))) return false;
  const single = { omitted: [previous.key, ...omitted], moved: [earlier], after: previous.key };
  return !(yield* isSame(ending, { ...single, replacement: previous.result }));
}

const byTurn = (a: Signal, b: Signal): number => a.handling.turn - b.handling.turn;

const keysOf = ({ step, handling }: Signal): string[] => [step.key, ...handling.takers];

/**
 * `UnusedSignals` gives back a result that nothing awaits. The node gives back the last signal of a block that the
 * end stops, but none that a further wait has followed.
 */
function signalsIn(block: Step, ending = block): Signal[] {
  const own = [...(block.block?.signals ?? [])].filter((signal) => {
    const { step, result, waitTurn } = signal;
    if (step.result !== result || step.listeners === 0) return false;
    return block === ending ? !isOfMain(signal) : waitTurn !== undefined;
  });
  return [...own, ...[...(block.block?.open ?? [])].flatMap((inner) => (inner.block ? signalsIn(inner, ending) : []))];
}

function isOfMain({ step }: Signal): boolean {
  return !!step.work?.readers().has(step.parent!.main!);
}

/** True if a listener or the main code has published for it: code that has neither lost a race nor returned a value. */
function isAcknowledged({ publisher, step }: Signal): boolean {
  const readers = [...(publisher?.readers() ?? [])];
  if (readers.includes(step.parent!.main!)) return true;
  return !!publisher && !readers.some((it) => it.hasLost) && !publisher.outermostReader?.hasValue;
}

/** True for a signal without a payload, after which the code waits again with a new time limit. */
function isBeat(signal: Signal): boolean {
  return signal.waitTurn !== undefined && signal.waitTurn === signal.timerTurn && !hasPayload(signal);
}

function hasPayload({ step, result }: Signal): boolean {
  const output = parse(result.payload ?? "null");
  const payload = step.spec.kind === "race" ? (output as { value?: unknown }).value : output;
  return typeof (payload ?? {}) !== "object" || Array.isArray(payload) || Object.keys(payload ?? {}).length > 0;
}

/** True if the helper has ended with the signal. A replay without it would not request a further step. */
function mayGoBack({ step, result, hasSteps }: Signal, block: Step): boolean {
  const readers = [...(step.work?.readers() ?? [])];
  if (!result.isRevocable || hasSteps || step.parent !== block || step.mayHaveStoredSignal) return false;
  // A later wait may have overtaken the signal of a block that has lost.
  if (BLOCKS.includes(step.spec.kind) && readers.some((it) => it.hasLost)) return false;
  return readers.every((it) => it.isSettled);
}
