// Runs a function's code against its journal, without any I/O.
//
// A turn starts the code or delivers one result, and lasts until the code blocks. Results are delivered in history
// order, both live and in a replay. Entries are withheld until the code has requested every recorded step.
import { messageOf } from "../errors.js";
import { parse } from "../json.js";
import type { Logger } from "../options.js";
import type { FailureReport } from "../outcome.js";
import { scope } from "../scope.js";
import { checkInput, report } from "../task.js";
import { declaredFailure, describe } from "../thrown.js";
import { workOf } from "./beneficiaries.js";
import { failEntry, returnEntry } from "./block-end.js";
import { BlockTrial } from "./block-trial.js";
import type { IdentityOptions } from "./context.js";
import { decode } from "./decoding.js";
import type { FunctionDefinition } from "./definition.js";
import { compareWithRecord, omittedEffect, passedStep } from "./divergence.js";
import { blocksWithoutWaits, EFFECTS, namePath, splitJournal, type UnverifiedEffects } from "./finished-blocks.js";
import { InsertedSteps, isPrompt } from "./inserted-steps.js";
import { BLOCKS, Journal, specOf } from "./journal.js";
import { Listeners } from "./listeners.js";
import { isInFinally, Lookahead } from "./lookahead.js";
import { LooseEnds } from "./loose-ends.js";
import { Losers } from "./losers.js";
import { opaque } from "./opaque-references.js";
import { OpenSteps } from "./open-steps.js";
import { createContext } from "./current.js";
import { Outbox, SKIPPED } from "./outbox.js";
import { OuterState } from "./outer-state.js";
import { Overlaps, retiredOverlap } from "./overlaps.js";
import { PendingSignals } from "./pending-signals.js";
import { asMain, calledBy, followPromises, stopFollowingPromises } from "./promise-graph.js";
import type { Entry, Invocation, StepRecord } from "./protocol.js";
import { mayHideOuterWrites, Reentry } from "./reentry.js";
import { followRejectionListeners } from "./rejections.js";
import type { ReplayOptions } from "./replay-options.js";
import { ResultQueue } from "./result-queue.js";
import { SignalTrials } from "./signal-trials.js";
import { cachedSourceLine, sourceLine } from "./source-line.js";
import { serialise, UNSAMPLED, withinLimit } from "./spec.js";
import { Step, type StepRequest } from "./step.js";
import { StoredSignals } from "./stored-signals.js";
import { Transcript } from "./transcript.js";
import { maxRounds, Trials } from "./trials.js";
import { UnhandledSignals } from "./unhandled-signals.js";
import { UnusedSignals } from "./unused-signals.js";

const USE_A_STEP = "something that is not a step, such as a timer, a file or a socket; move that into ctx.step";
/** The node keeps 256 bytes. */
const MAX_LABEL_CHARS = 256;
const NEVER_ABORTED = new AbortController().signal;

export class Replay {
  /** Entries to send. The caller removes those that are applied. */
  readonly entries: Entry[] = [];
  readonly open = new OpenSteps();
  readonly outbox = new Outbox(this);
  readonly looseEnds = new LooseEnds(this);
  readonly signals = new UnusedSignals(this);
  readonly outerState = new OuterState();
  readonly stored = new StoredSignals(this);
  readonly unhandled = new UnhandledSignals(this);
  readonly listeners = new Listeners(this);
  readonly losers = new Losers(this);
  readonly inserted = new InsertedSteps(this);
  readonly pending = new PendingSignals(this);
  readonly signalTrials: SignalTrials;
  readonly transcript: Transcript;
  readonly journal: Journal;
  readonly root: Step;
  readonly hasSignals: boolean;
  /** The number of recorded steps that the code must request. */
  readonly requiredSteps: number;
  /** Fails the activation. The code cannot catch it, and gets no further result. */
  failure?: FailureReport;
  /** The unexpected error behind `failure`. */
  bug?: unknown;
  turn = 0;
  /** The current turn has run before. */
  isRepeatedTurn = false;
  /** The caller must let Node.js report unhandled rejections, and then call `settle`. */
  isSettling = false;
  unverified?: UnverifiedEffects;
  /** The sample has left a doubt, perhaps because of an outer variable. The code does not start. */
  needsFullJournal = false;
  /** A signal that the code has stored goes back. Only a new replay can undo its change. */
  needsRestart = false;
  lookahead?: Lookahead;
  readonly #results = new ResultQueue();
  readonly #overlaps = new Overlaps(this);
  /** Divergences by a retired step. One in a finished block counts only if blocks change outer variables. */
  readonly #retiredOverlaps: { open?: string; past?: string } = {};
  #reentry?: Reentry;
  #nullsLeft = 0;
  /** Set only during the replay, because it holds the whole journal. */
  #trials?: Trials;
  /** It takes all turns before the code starts. */
  #pendingTrial?: BlockTrial;
  #inTurn = false;

  constructor(
    readonly definition: FunctionDefinition,
    readonly invocation: Invocation,
    records: readonly StepRecord[],
    readonly options: ReplayOptions,
    private readonly onFailure: () => void = () => {},
  ) {
    this.root = new Step(invocation.path, { kind: "function" });
    const [required, inner] = splitJournal(records);
    this.requiredSteps = required.length;
    this.journal = new Journal(invocation.path, required, definition.retired);
    for (const step of this.journal.orphans) this.outbox.push(this.root, { action: "cancel", step });
    if (options.reentry) this.#reenter(options.reentry);
    const createTrial = (all: readonly StepRecord[], fields: Partial<ReplayOptions> = {}): Replay =>
      new Replay(definition, invocation, all, { ...options, ...fields, isTrial: true });
    this.hasSignals = !!definition.uses?.some((used) => "kind" in used && used.kind === "signal");
    if (this.hasSignals) this.listeners.noteFinishedBlocks(inner);
    this.transcript = new Transcript(this);
    this.signalTrials = new SignalTrials(this, (fields) => createTrial([], fields));
    if (options.isTrial) return;
    const isSampled = !!options.isSampled;
    if (!isSampled) {
      const reentryOf = (all: readonly StepRecord[]): Reentry =>
        new Reentry(all, splitJournal(all)[1], { isSampled: true });
      this.lookahead = new Lookahead(records, (all) => createTrial(all, { reentry: reentryOf(all) }));
    }
    if (records.length === 0) return;
    this.#retiredOverlaps.open = retiredOverlap(required, definition.retired);
    this.#retiredOverlaps.past = retiredOverlap(inner, definition.retired);
    const { retiredWaits } = this.journal;
    const harmless = blocksWithoutWaits(retiredWaits.size > 0 ? inner : []);
    for (const key of retiredWaits.keys()) if (harmless.has(namePath(key))) retiredWaits.delete(key);
    this.#trials = new Trials(required, (all, hasPassed) => createTrial(all, { reentry: this.#reentry, hasPassed }));
    // A test passes no steps of finished blocks.
    const isComplete = !isSampled && !options.sendsInlineInputs;
    if (options.reentry || (inner.length === 0 && !(isComplete && mayHideOuterWrites(records)))) return;
    const reentry = new Reentry(records, inner, { isSampled });
    this.#pendingTrial = new BlockTrial(reentry, (blockTrial) => createTrial(records, { reentry, blockTrial }));
  }

  get hasEnded(): boolean {
    return this.turn > 0 && !this.root.block;
  }

  get isInTurn(): boolean {
    return this.#inTurn;
  }

  get hasTurn(): boolean {
    if (this.needsFullJournal || this.needsRestart || this.failure) return false;
    if (this.lookahead?.current ?? this.signalTrials.current) return true;
    if (this.hasEnded) return false;
    return this.turn === 0 || !!this.#trials?.current || !!this.#results.due(this.inserted.awaited());
  }

  /** The caller must call `endTurn` when the microtask queue is empty. */
  beginTurn(): void {
    if (this.#pendingTrial) return this.#pendingTrial.beginTurn();
    if (this.#trials?.current) return this.#trials.current.replay.beginTurn();
    if (this.lookahead?.current) return this.lookahead.beginTurn();
    if (this.signalTrials.current) return this.signalTrials.current.replay.beginTurn();
    followRejectionListeners();
    followPromises(this.hasSignals ? this.unhandled : undefined);
    this.#inTurn = true;
    this.isRepeatedTurn = !this.journal.isReplayed;
    if (this.turn++ === 0) return this.enter(this.root, () => this.#main());
    const inserted = this.inserted.awaited();
    const result = this.#results.take(inserted);
    if (!result) return;
    const step = this.open.get(result.step);
    // A cancel has taken it back.
    if (step && step.result !== result) return;
    if (step) this.inserted.delete(step);
    if (step && (step.isWithheld = this.listeners.withholds(step, result))) return;
    this.lookahead?.onResult(result);
    if (!step) return;
    this.unhandled.beforeDelivery(step, result);
    this.open.delete(step);
    if (step.lateRoot === step && !step.isSkipped) this.#trials?.results.set(step.key, result);
    this.options.blockTrial?.onDelivery(step);
    this.signals.onDelivery(step, result, { isInserted: !!inserted });
    this.stored.onDelivery(step, result);
    this.looseEnds.onDelivery(step, result);
    this.#overlaps.onDelivery(step, result);
    this.listeners.onDelivery(step, result);
    this.transcript.onDelivery(step, result);
    this.pending.onDelivery(step, result);
    this.signalTrials.onDelivery(step);
    if (!this.losers.intercepts(step, result)) step.onResult?.(result);
  }

  endTurn(): void {
    stopFollowingPromises();
    if (!this.#inTurn && this.signalTrials.current) this.#inTurn = this.signalTrials.endTurn();
    if (this.#inTurn && !this.signalTrials.current) {
      this.losers.resumeAwaited();
      this.unhandled.review();
      this.listeners.review();
    }
    this.#inTurn = false;
    if (this.options.blockTrial) return;
    if (this.#pendingTrial) return this.#endTrialTurn(this.#pendingTrial);
    const bug = this.lookahead?.current && this.lookahead.endTurn();
    if (bug) this.onBug(bug);
    const duplication = this.#trials?.endTurn();
    if (duplication) this.diverged(duplication);
    const trials = this.#trials;
    if (!trials?.current)
      this.inserted.decide(trials ? (step) => trials.hasPassed(step) : (this.options.hasPassed ?? isPrompt));
    const block = this.journal.openRetiredBlock;
    if (block) this.diverged(`the retired step ${block} is still open; keep its code until it ends`);
    const overlap = this.#retiredOverlaps.open ?? (this.outerState.isWritten && this.#retiredOverlaps.past);
    if (overlap) this.diverged(overlap);
    const isLive = (): boolean => !(this.failure || this.hasTurn || this.needsRestart);
    if (this.journal.isReplayed && !this.options.isTrial) {
      for (let wait; isLive() && (wait = this.losers.takeOverlooked());) this.signalTrials.giveBackIfIdle(wait);
    }
    if (!isLive()) return;
    if (!this.journal.isReplayed) this.outbox.releaseLateSteps(this.#trials);
    else if (!this.options.isTrial) {
      this.#trials = undefined;
      this.transcript.isLimited = !this.options.sendsInlineInputs;
      this.isSettling = true;
      if (this.outbox.keepsBusy) this.settle();
    }
  }

  /** Releases the entries of code that is blocked or has ended, unless it has left something behind. */
  settle(): void {
    if (!this.failure && !this.hasTurn) this.looseEnds.review();
    if (!this.failure && !this.hasTurn && !this.lookahead?.begin(this.outbox.added())) {
      while (this.#results.size > 0) this.#results.pop();
      this.signals.review();
      this.losers.review();
      this.outbox.release();
      if (!this.hasEnded && this.open.waiting === 0) this.invalid(`the code waits for ${USE_A_STEP}`);
    }
    this.isSettling = false;
  }

  receive(result: StepRecord): void {
    if (!this.journal.isReplayed) this.journal.update(result);
    if (result.error) this.journal.retiredWaits.delete(result.step);
    const step = this.open.get(result.step);
    if (!step || step.hasResult || (step.isStopping && result.isRevocable)) return;
    step.result = result;
    this.#results.push(result);
  }

  /** The scope of the calling code, or undefined if that code must not continue. */
  currentScope(): Step | undefined {
    const store = scope.getStore();
    if (store?.ctx) {
      const message = `the body of ${store.ctx.stepId} uses the function's context at ${sourceLine()}; use ctx.scope`;
      this.invalid(message);
      // A body that never ended would keep its slot.
      throw new Error(message);
    }
    if (this.failure || this.hasEnded) return undefined;
    if (this.#inTurn && store?.code?.replay === this) return store.code.step.block && store.code.step;
    this.invalid(`the code reached ${sourceLine()} after waiting for ${USE_A_STEP}`);
    return undefined;
  }

  /** Matches a step with its record, or adds it. */
  request(parent: Step, name: string, request: StepRequest, options: IdentityOptions = {}): Step {
    const { key, isFormer } = this.journal.identify(parent, name, options);
    const { spec, payload, inline, bodies = [] } = request;
    const step = Object.assign(new Step(key, spec, parent), { was: options.was, name, inline, bodies });
    const record = this.journal.take(key);
    const recorded = record && specOf(record);
    this.transcript.onRequest(step);
    this.outerState.onRequest(parent);
    this.stored.onRequest(step, { isRecorded: !!recorded });
    if (recorded) {
      step.isSkipped = recorded.digest === SKIPPED && options.late !== undefined;
      step.keepsSignal = recorded.kind === "await" && !recorded.returns_signal;
      compareWithRecord(this, step, recorded, { input: inline?.input ?? payload, isFormer, isOpen: !record.seq });
    } else {
      // A test compares the lines of two runs, so they must not depend on what has run before.
      const mayCache = this.journal.isReplayed && !this.options.sendsInlineInputs;
      spec.source ??= mayCache ? cachedSourceLine(this.definition, name) : sourceLine();
      const { buildId } = this.options;
      if (buildId && !this.unverified) spec.build_id = this.outerState.mayChange ? UNSAMPLED + buildId : buildId;
      // The limit may have been higher when a step was recorded.
      if (payload) withinLimit("input", payload, this.invocation.maxPayloadBytes);
      step.isNew = true;
      step.maySkip = options.late === "skip";
      step.isCleanup = !step.isPast && (this.lookahead?.isUsable ?? !!this.options.isTrial) && isInFinally(this, name);
      if (spec.kind === "await" && !options.was) step.retiredConsumer = this.journal.retiredConsumerOf(spec);
      const label = options.key === undefined ? undefined : String(options.key).slice(0, MAX_LABEL_CHARS);
      this.outbox.push(step, { action: "add", step: key, spec: JSON.stringify(spec), payload, label });
    }
    const { kind, ms, timeout_ms, heartbeat_timeout_ms } = recorded ?? spec;
    step.isTimed = kind === "inline" && (timeout_ms ?? heartbeat_timeout_ms) !== undefined;
    step.isLongSleep = ms !== undefined && ms - (kind === "sleep" ? 0 : Date.now()) > this.options.parkAfterMs;
    // A step in a new block cannot start before that block.
    if (options.late !== undefined && !parent.isNew) step.lateRoot = step;
    if (recorded || !this.options.blockTrial) this.inserted.onRequest(step, recorded);
    this.signals.onRequest(step);
    this.looseEnds.onRequest(step);
    this.losers.onRequest();
    this.unhandled.onProgress();
    this.#track(step, record);
    this.pending.onRequest(step);
    if (EFFECTS.includes(kind) || (BLOCKS.includes(kind) && !this.mayEnter(step))) {
      for (let block: Step | undefined = parent; block && !block.hasEffects; block = block.parent)
        block.hasEffects = true;
    }
    return step;
  }

  /** Like `request`, for a step that the SDK adds to the function for itself. */
  requestOwn(key: string, { spec, inline }: StepRequest): Step {
    const step = Object.assign(new Step(key, { ...spec, source: "orbit-sdk" }, this.root), { inline });
    const record = this.journal.ownSteps.get(key);
    if (!record) this.outbox.push(step, { action: "add", step: key, spec: JSON.stringify(step.spec) });
    return this.#track(step, record);
  }

  /** The iteration after `previous`, which is 0 at first. The engine adds iterations by itself. */
  requestIteration(repeat: Step, previous: number): Step {
    const { key, spec } = repeat;
    const known = (this.options.signalTrial?.original ?? this.#reentry)?.nextIteration(key, previous);
    const step = new Step(
      `${key}#${known ?? (previous ? previous + 1 : this.journal.firstIteration(key))}`,
      spec,
      repeat,
    );
    this.transcript.onIteration(step, previous);
    return this.#track(step, this.journal.take(step.key));
  }

  mayEnter(step: Step): boolean {
    if (this.options.signalTrial) return this.options.signalTrial.original.enters(step.key);
    return !!this.#reentry?.enters(step.key) || !(step.hasResult || step.isSkipped || step.isPast);
  }

  /** Runs the code of a block. `source` is the application's function that `body` calls. */
  enter(step: Step, body: () => unknown, source: unknown = body): void {
    if (this.failure) return;
    this.open.enter(step);
    if (step.parent) this.outerState.onEnter(step, source);
    const onUncaught = (error: unknown): void => {
      if (declaredFailure(error)) return this.looseEnds.onRejection(step, error as object);
      if (!step.isPast) this.warn(`the code left an error uncaught: ${describe(error)}`);
      if (!this.hasEnded || this.isSettling) this.onBug(error);
    };
    scope.run({ code: { replay: this, step }, onUncaught }, () => {
      calledBy(undefined, () => {
        const main = asMain(body);
        step.main = workOf(main);
        main.then(
          (value) => this.#return(step, value),
          (error) => this.#end(step, () => failEntry(this, step, error)),
        );
      });
    });
    if (step.parent && step.isNew && this.outerState.mayChange) this.outbox.preventSample();
  }

  /** Cancels a step for the code. */
  cancel(step: Step): void {
    if (!this.currentScope()) return;
    step.isAwaited = true;
    this.transcript.onCancel(step);
    this.stop(step);
  }

  stop(step: Step): void {
    if (step.isCancelled) return;
    step.isCancelled = true;
    // A block that has sent its return keeps its signals, as if its result had arrived.
    if (!step.block && !step.hasResult && this.stored.keepsResult(step)) return;
    this.signals.onStop(step);
    this.stored.onStop(step);
    this.unhandled.onStop(step, "cancel");
    this.open.leave(step);
    if (step.isReplaced) return step.onResult?.(step.result!);
    if (step.hasResult) return this.signals.revoke(step);
    if (step.isStopping || !this.open.get(step.key)) return;
    step.isStopping = true;
    step.updateIgnored();
    this.outbox.push(step, { action: "cancel", step: step.key });
  }

  /** Serialises a value that the engine will store. */
  payload(what: string, value: unknown, limit = this.invocation.maxPayloadBytes): string {
    return withinLimit(what, serialise(what, value), limit);
  }

  invalid(errorMessage: string): void {
    this.#fail({ errorCode: "FUNCTION_INVALID", errorMessage, retryable: false, unknown: false });
  }

  diverged(errorMessage: string): void {
    if (this.options.blockTrial) this.options.blockTrial.hasMismatch = true;
    this.#fail({ errorCode: "FUNCTION_DIVERGED", errorMessage, retryable: false, unknown: false });
  }

  onBug(error: unknown): void {
    if (!this.failure) this.bug = error;
    this.#fail({ ...report(error, NEVER_ABORTED, this.options), unknown: false });
  }

  log(level: keyof Logger, message: string): void {
    if (this.options.isTrial || this.isInPast) return;
    const line = `function ${this.definition.name} of ${this.invocation.executionId}: ${message}`;
    // The logger is not function code, so it may read the clock.
    scope.run({ ...scope.getStore(), code: undefined }, () => this.options.logger[level](line));
  }

  warn(message: string): void {
    this.log("warn", message);
  }

  /** True in the code of a finished block, where an error stops only that code. */
  get isInPast(): boolean {
    const code = scope.getStore()?.code;
    return code?.replay === this && code.step.isPast;
  }

  async #main(): Promise<unknown> {
    const { definition, root: block } = this;
    const [schema, value] = [definition.input, parse(this.invocation.input)];
    const source = { replay: this, block, step: block.key };
    const input = schema ? await checkInput(() => decode(source, schema, value, "input")) : opaque(value);
    return definition.handler(input, createContext(this));
  }

  #track(step: Step, record?: StepRecord): Step {
    step.turn = this.turn;
    this.listeners.onRequest(step);
    this.open.add(step);
    if (record?.seq) {
      step.result = record;
      step.isPast ||= !!this.#reentry;
      this.#results.push(record);
    } else if (this.#reentry?.givesNull(step, this.options.blockTrial) && this.#nullsLeft-- > 0) {
      step.isSkipped = true;
      this.receive(this.#reentry.nullResult(step));
    }
    this.options.blockTrial?.onRequest(step);
    return step;
  }

  #reenter(reentry: Reentry): void {
    this.#reentry = reentry;
    this.#nullsLeft = maxRounds(reentry.records.size);
    this.journal.addPast(reentry.inner);
  }

  #endTrialTurn(trial: BlockTrial): void {
    trial.replay.endTurn();
    if (trial.hasTurn) return;
    this.#pendingTrial = undefined;
    this.unverified = trial.unverified();
    const [omitted, passed] = [trial.omitted(), trial.passed()];
    if (this.options.isSampled)
      this.needsFullJournal = !!(this.unverified ?? passed) || trial.replay.outerState.mayChange;
    else if (omitted) this.diverged(omittedEffect(omitted));
    else if (passed) this.diverged(passedStep(passed));
    else if (trial.matchesJournal) this.#reenter(trial.reentry);
    else this.lookahead = undefined;
  }

  /** The value is serialised last, so that it has what the listeners have added to it. */
  #return(step: Step, value: unknown): void {
    const end = (): boolean => (this.#end(step, () => returnEntry(this, step, value)), true);
    if (!step.block || this.failure || !this.#inTurn) end();
    else this.listeners.end(step, () => this.signalTrials.mayEnd(step, "return", value) && end());
  }

  #end(step: Step, toEntry: () => Entry | undefined): void {
    if (!step.block || this.failure) return;
    if (!this.#inTurn) return this.invalid(`${step.toString()} ended after waiting for ${USE_A_STEP}`);
    try {
      const entry = toEntry();
      if (!entry || this.failure) return;
      this.transcript.onEnd(step, entry);
      this.signals.onEnd(step);
      // A branch fails its race, and so the other branches.
      if (entry.action === "fail") this.signals.onFailure(step.parent?.spec.kind === "race" ? step.parent : step);
      else this.stored.onReturn(step);
      if (entry.action === "fail") this.unhandled.onStop(step, "failure");
      this.outbox.push(step, entry);
      this.open.leave(step);
    } catch (error) {
      this.invalid(`${step.toString()}: ${messageOf(error)}`);
    }
  }

  #fail(failure: FailureReport): void {
    // Only the real replay judges the code.
    if (this.options.blockTrial || this.isInPast) return;
    this.failure ??= failure;
    this.onFailure();
  }
}
