// Runs a function's code against its journal, without any I/O.
//
// A turn starts the code or delivers one result, and lasts until the code blocks. Results are delivered in history
// order, both live and in a replay. Entries are withheld until the code has requested every recorded step.
import { messageOf } from "../errors.js";
import type { Failover } from "../failover.js";
import { parse, stringify } from "../json.js";
import type { Logger } from "../options.js";
import type { FailureReport } from "../outcome.js";
import { validate } from "../schema.js";
import { scope } from "../scope.js";
import { MAX_ERROR_CHARS } from "../session/batch.js";
import { checkInput, report } from "../task.js";
import { declaredFailure, describe } from "../thrown.js";
import { BlockTrial } from "./block-trial.js";
import { type IdentityOptions, StepFailed } from "./context.js";
import type { FunctionDefinition } from "./definition.js";
import { lostSignal, mismatch, omission, omittedEffect, repeatedEffect } from "./divergence.js";
import { BLOCKS, Journal, specOf } from "./journal.js";
import { opaque } from "./opaque-references.js";
import { OpenSteps } from "./open-steps.js";
import { Operations } from "./operations.js";
import type { Entry, Invocation, StepRecord } from "./protocol.js";
import { ResultQueue } from "./result-queue.js";
import { blocksWithoutWaits, EFFECTS, namePath, splitJournal, UnverifiedEffects } from "./finished-blocks.js";
import { cachedSourceLine, sourceLine } from "./source-line.js";
import { hash, keyText, matchesWithoutNulls, type Spec } from "./spec.js";
import { Step } from "./step.js";
import { Trials } from "./trials.js";

/** The digest of the `value` step that records a skip. */
const SKIPPED = "skipped";
const USE_A_STEP = "something that is not a step, such as a timer, a file or a socket; move that into ctx.step";
const NEVER_ABORTED = new AbortController().signal;

export interface ReplayOptions {
  logger: Logger;
  stackTraces?: boolean;
  parkAfterMs: number;
  /** Without it, installed guards are strict. */
  guards?: "off" | "default" | "strict";
  /** The mocks of a test need the input of every inline step. */
  sendsInlineInputs?: boolean;
  /** The records have only a sample of the finished blocks. */
  isSampled?: boolean;
  buildId?: string;
  /** Connects to the nodes with the worker's credentials. Without it, no body runs. */
  nodes?: () => Failover;
  isTrial?: boolean;
  /** The trial of finished blocks that this replay belongs to. */
  blockTrial?: BlockTrial;
}

export interface StepRequest {
  spec: Spec;
  payload?: string;
  inline?: Step["inline"];
}

export class Replay {
  /** Entries to send. The caller removes those that are applied. */
  readonly entries: Entry[] = [];
  readonly open = new OpenSteps();
  readonly journal: Journal;
  readonly root: Step;
  /** The number of recorded steps that the code must request. */
  readonly requiredSteps: number;
  /** Fails the activation. The code cannot catch it, and gets no further result. */
  failure?: FailureReport;
  /** The current turn has run before. */
  isRepeatedTurn = false;
  unverified?: UnverifiedEffects;
  /** The sample has left a doubt, perhaps because of an outer variable. The code does not start. */
  needsFullJournal = false;
  readonly #results = new ResultQueue();
  #withheld: { entry: Entry; step: Step }[];
  /** Set only during the replay, because it holds the whole journal. */
  #trials?: Trials;
  /** It takes all turns before the code starts. */
  #pendingTrial?: BlockTrial;
  #turn = 0;
  #inTurn = false;

  constructor(
    readonly definition: FunctionDefinition,
    readonly invocation: Invocation,
    records: readonly StepRecord[],
    readonly options: ReplayOptions,
    private readonly onFailure: () => void = () => {},
  ) {
    this.root = new Step(invocation.path, { kind: "function" });
    const [required, inner] = options.isTrial || records.length === 0 ? [records, []] : splitJournal(records);
    this.requiredSteps = required.length;
    this.journal = new Journal(invocation.path, required, definition.retired);
    this.#withheld = this.journal.orphans.map((step) => ({ entry: { action: "cancel", step }, step: this.root }));
    if (records.length === 0 || options.isTrial) return;
    const { retiredWaits } = this.journal;
    const harmless = blocksWithoutWaits(retiredWaits.size > 0 ? inner : []);
    for (const key of retiredWaits.keys()) if (harmless.has(namePath(key))) retiredWaits.delete(key);
    const createTrial = (all: readonly StepRecord[], blockTrial?: BlockTrial): Replay =>
      new Replay(definition, invocation, all, { ...options, isTrial: true, blockTrial });
    this.#trials = new Trials(required, createTrial);
    const trial = inner.length > 0 ? new BlockTrial(records, inner, (it) => createTrial(records, it)) : undefined;
    if (trial?.hasTurn) this.#pendingTrial = trial;
  }

  get hasEnded(): boolean {
    return this.#turn > 0 && !this.root.block;
  }

  get isInTurn(): boolean {
    return this.#inTurn;
  }

  get hasTurn(): boolean {
    if (this.needsFullJournal) return false;
    return !this.failure && !this.hasEnded && (this.#turn === 0 || this.#results.size > 0 || !!this.#trials?.current);
  }

  /** The caller must call `endTurn` when the microtask queue is empty. */
  beginTurn(): void {
    if (this.#pendingTrial) return this.#pendingTrial.beginTurn();
    if (this.#trials?.current) return this.#trials.current.replay.beginTurn();
    this.#inTurn = true;
    this.isRepeatedTurn = !this.journal.isReplayed;
    if (this.#turn++ === 0) return this.enter(this.root, () => this.#main());
    const result = this.#results.pop();
    const step = result && this.open.get(result.step);
    if (!step) return;
    this.open.delete(step);
    if (!result.error) step.parent?.block?.unawaited.delete(step);
    if (step.lateRoot === step && !step.isSkipped) this.#trials?.results.set(step.key, result);
    step.onResult?.(result);
  }

  endTurn(): void {
    this.#inTurn = false;
    if (this.options.blockTrial) return;
    if (this.#pendingTrial) return this.#endTrialTurn(this.#pendingTrial);
    const duplication = this.#trials?.endTurn();
    if (duplication) this.#stop("FUNCTION_DIVERGED", duplication);
    const block = this.journal.openRetiredBlock;
    if (block) this.#stop("FUNCTION_DIVERGED", `the retired step ${block} is still open; keep its code until it ends`);
    if (this.failure || this.hasTurn) return;
    if (!this.journal.isReplayed) return this.#releaseLateSteps();
    if (this.options.isTrial) return;
    this.#trials = undefined;
    for (const { entry, step } of this.#withheld.splice(0)) this.#release(step, entry);
    if (!this.hasEnded && this.open.waiting === 0) this.invalid(`the code waits for ${USE_A_STEP}`);
  }

  receive(result: StepRecord): void {
    if (!this.journal.isReplayed) this.journal.update(result);
    if (result.error) this.journal.retiredWaits.delete(result.step);
    const step = this.open.get(result.step);
    if (!step || step.hasResult) return;
    step.hasResult = true;
    this.#results.push(result);
  }

  /** The late steps and blocks that the code waits for, and that may continue. */
  awaitedLateRoots(): Step[] {
    return [...this.open.late].filter((step) => this.#mayRunLate(step)).map((step) => step.lateRoot!);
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
  request(parent: Step, name: string, { spec, payload, inline }: StepRequest, options: IdentityOptions = {}): Step {
    const { key, isFormer } = this.#identify(parent, name, options);
    const step = new Step(key, spec, parent);
    step.was = options.was;
    step.name = name;
    const record = this.journal.take(key);
    const recorded = record && specOf(record);
    if (recorded) {
      spec.source = recorded.source;
      if (BLOCKS.includes(spec.kind)) spec.excerpt = recorded.excerpt;
      if (spec.digest !== recorded.digest && isHarmlessChange(spec, inline?.input ?? payload, recorded)) {
        spec.digest = recorded.digest;
      }
      step.isSkipped = recorded.digest === SKIPPED && options.late !== undefined;
      const difference =
        !step.isSkipped && mismatch(key, isFormer ? { ...spec, digest: recorded.digest } : spec, recorded);
      if (difference) this.#stop("FUNCTION_DIVERGED", difference);
      else if (isFormer && EFFECTS.includes(recorded.kind) && spec.digest !== recorded.digest) {
        // The recorded call may now be elsewhere.
        this.unverified ??= new UnverifiedEffects([], new Set());
        this.unverified.add({ key, spec: recorded, isInRetiredBlock: false, change: "input or target", newName: name });
      }
    } else {
      spec.source = this.journal.isReplayed ? cachedSourceLine(this.definition, name) : sourceLine();
      if (!this.unverified) spec.build_id = this.options.buildId;
      // The limit may have been higher when a step was recorded.
      if (payload) this.#withinLimit("input", payload);
      step.isNew = true;
      step.maySkip = options.late === "skip";
      if (spec.kind === "await" && !options.was) step.retiredConsumer = this.journal.retiredConsumerOf(spec);
      this.#emit(step, { action: "add", step: key, spec: JSON.stringify(spec), payload });
    }
    const { kind, ms, timeout_ms, heartbeat_timeout_ms } = recorded ?? spec;
    step.isTimed = kind === "inline" && (timeout_ms ?? heartbeat_timeout_ms) !== undefined;
    step.isLongSleep = ms !== undefined && ms - (kind === "sleep" ? 0 : Date.now()) > this.options.parkAfterMs;
    // A step in a new block cannot start before that block.
    if (options.late !== undefined && !parent.isNew) step.lateRoot = step;
    step.inline = inline;
    return this.#track(step, record);
  }

  /** The engine adds iterations by itself. */
  requestIteration(repeat: Step, number: number): Step {
    const step = new Step(`${repeat.key}#${number}`, repeat.spec, repeat);
    return this.#track(step, this.journal.take(step.key));
  }

  /** The iteration after `previous`, which is 0 at first. */
  nextIteration({ key }: Step, previous: number): number {
    if (this.options.blockTrial) return this.options.blockTrial.nextIteration(key, previous);
    return previous ? previous + 1 : this.journal.firstIteration(key);
  }

  /** Only a trial enters a block that has a result. */
  mayEnter(step: Step): boolean {
    return this.options.blockTrial?.enters(step) ?? (!step.hasResult && !step.isSkipped);
  }

  /** Runs the code of a block. */
  enter(step: Step, body: () => unknown): void {
    if (!this.mayEnter(step) || this.failure) return;
    this.open.enter(step);
    const onUncaught = (error: unknown): void => {
      // The code may await the rejected promise in a later turn.
      if (declaredFailure(error)) return;
      this.warn(`the code left an error uncaught: ${describe(error)}`);
      if (!this.hasEnded) this.#onBug(error);
    };
    scope.run({ code: { replay: this, step }, onUncaught }, () => {
      new Promise((resolve) => resolve(body())).then(
        (value) => this.#end(step, () => this.#returnEntry(step, value)),
        (error) => this.#end(step, () => this.#failEntry(step, error)),
      );
    });
  }

  cancel(step: Step): void {
    if (!this.currentScope()) return;
    step.parent?.block?.unawaited.delete(step);
    if (step.isCancelled || !this.open.get(step.key)) return;
    step.isCancelled = true;
    this.open.leave(step);
    if (!step.hasResult) this.#emit(step, { action: "cancel", step: step.key });
  }

  /** A step from the block's last turn would be stopped before it starts, so that is an error. */
  checkAwaited({ block }: Step): void {
    for (const step of block?.unawaited ?? []) {
      const message = `${step.toString()} was never awaited`;
      if (step.turn === this.#turn) return this.invalid(`${message}, so it would not run; await or cancel it`);
      if (!this.isRepeatedTurn) this.warn(`${message}, and has failed or is being stopped`);
    }
  }

  /** Serialises a value that the engine will store. */
  payload(what: string, value: unknown, limit = this.invocation.maxPayloadBytes): string {
    let json: string;
    try {
      json = stringify(value);
    } catch (cause) {
      throw new TypeError(`its ${what} is not JSON: ${messageOf(cause)}`, { cause });
    }
    return this.#withinLimit(what, json, limit);
  }

  #withinLimit(what: string, json: string, limit = this.invocation.maxPayloadBytes): string {
    const bytes = Buffer.byteLength(json);
    if (bytes <= limit) return json;
    const advice = "create it in a step, with the option blobs";
    throw new RangeError(`its ${what} has ${bytes} bytes and the limit is ${limit}; ${advice}`);
  }

  invalid(message: string): void {
    this.#stop("FUNCTION_INVALID", message);
  }

  log(level: keyof Logger, message: string): void {
    if (this.options.isTrial) return;
    const line = `function ${this.definition.name} of ${this.invocation.executionId}: ${message}`;
    // The logger is not function code, so it may read the clock.
    scope.run({ ...scope.getStore(), code: undefined }, () => this.options.logger[level](line));
  }

  warn(message: string): void {
    this.log("warn", message);
  }

  async #main(): Promise<unknown> {
    const { definition } = this;
    const value = parse(this.invocation.input);
    const input = definition.input ? await checkInput(() => validate(definition.input, value, "input")) : opaque(value);
    return definition.handler(input, new Operations(this));
  }

  #identify(parent: Step, name: string, options: IdentityOptions): { key: string; isFormer: boolean } {
    const { was } = options;
    const hashed = options.key === undefined ? undefined : `k${hash(keyText(options.key, "key"))}`;
    if (hashed && parent.count(`${name}@${hashed}`) > 1) {
      throw new Error(`the key "${options.key}" is repeated; each use of a name in a scope needs its own key`);
    }
    const key = `${parent.key}.${name}@${hashed ?? parent.count(name)}`;
    if (was === undefined || was === name || this.journal.has(key)) return { key, isFormer: was === name };
    // Other steps may still have the former name, so it is counted only if it matches.
    const former = hashed ? `${parent.key}.${was}@${hashed}` : parent.nextKey(was);
    if (!this.journal.has(former)) return { key, isFormer: false };
    parent.count(hashed ? `${was}@${hashed}` : was);
    return { key: former, isFormer: true };
  }

  #track(step: Step, record?: StepRecord): Step {
    step.turn = this.#turn;
    this.open.add(step);
    if (record?.seq) {
      step.hasResult = true;
      this.#results.push(record);
    }
    this.options.blockTrial?.onRequest(step);
    return step;
  }

  #endTrialTurn(trial: BlockTrial): void {
    trial.replay.endTurn();
    if (trial.hasTurn) return;
    this.#pendingTrial = undefined;
    this.unverified = trial.unverified();
    this.needsFullJournal = !!this.options.isSampled && !!this.unverified;
    const omitted = !this.needsFullJournal && trial.omitted();
    if (omitted) this.#stop("FUNCTION_DIVERGED", omittedEffect(omitted));
  }

  #emit(step: Step, entry: Entry): void {
    this.#withheld.push({ entry, step });
  }

  #release(step: Step, entry: Entry): void {
    const effect = entry.spec && this.unverified?.conflictWith(step, { isLate: !this.journal.isReplayed });
    if (effect) this.#stop("FUNCTION_DIVERGED", repeatedEffect(step, effect));
    else if (step.retiredConsumer) this.#stop("FUNCTION_DIVERGED", lostSignal(step, step.retiredConsumer));
    else this.entries.push(entry);
  }

  /** A late block must first replay its own steps, or a renamed one would run again. */
  #mayRunLate({ lateRoot }: Step): boolean {
    return !!lateRoot && this.journal.isReplayedBelow(lateRoot.key);
  }

  /** The code is blocked before the end of the journal. Only a late step can explain that. */
  #releaseLateSteps(): void {
    if (this.awaitedLateRoots().length === 0) {
      const added = this.#withheld.find(({ entry, step }) => entry.action === "add" && !step.lateRoot?.hasResult)?.step;
      return this.#stop("FUNCTION_DIVERGED", omission(this.journal.firstMissing(added?.lateRoot?.key), added));
    }
    if (this.options.isTrial) return;
    const late = this.#withheld.filter(({ step }) => this.#mayRunLate(step));
    const roots = late.filter(({ entry }) => entry.action === "add").map(({ step }) => step.lateRoot!);
    if (this.#trials?.begin(roots.filter((root) => !root.maySkip))) return;
    this.#withheld = this.#withheld.filter(({ step }) => !this.#mayRunLate(step));
    for (const { entry, step } of late) {
      step.isSkipped ||= step.parent!.isSkipped || step.parent!.parent?.isSkipped === true;
      if (step.isSkipped) continue;
      if (entry.action === "add" && step.maySkip) {
        step.isSkipped = true;
        this.open.leave(step);
        const spec = JSON.stringify({ kind: "value", digest: SKIPPED, source: step.spec.source });
        this.entries.push({ action: "add", step: step.key, spec });
      } else this.#release(step, entry);
    }
  }

  #end(step: Step, toEntry: () => Entry | undefined): void {
    if (!step.block || this.failure) return;
    if (!this.#inTurn) return this.invalid(`${step.toString()} ended after waiting for ${USE_A_STEP}`);
    try {
      const entry = toEntry();
      if (!entry || this.failure) return;
      this.#emit(step, entry);
      this.open.leave(step);
    } catch (error) {
      this.invalid(`${step.toString()}: ${messageOf(error)}`);
    }
  }

  #returnEntry(step: Step, value: unknown): Entry {
    this.checkAwaited(step);
    return { action: "return", step: step.key, payload: this.payload("result", value) };
  }

  #failEntry({ key: step }: Step, error: unknown): Entry | undefined {
    if (error instanceof StepFailed) return { action: "fail", step, cause: error.step };
    const failure = declaredFailure(error);
    if (!failure) return void this.#onBug(error);
    const [errorCode, errorMessage] = [failure.code.slice(0, 200), failure.message.slice(0, MAX_ERROR_CHARS)];
    const payload = failure.details === undefined ? undefined : this.payload("failure", failure.details);
    return { action: "fail", step, errorCode, errorMessage, payload };
  }

  #onBug(error: unknown): void {
    if (this.options.blockTrial) return;
    this.failure ??= { ...report(error, NEVER_ABORTED, this.options), unknown: false };
    this.onFailure();
  }

  #stop(errorCode: string, errorMessage: string): void {
    // Only the real replay judges the code.
    if (this.options.blockTrial) return;
    this.failure ??= { errorCode, errorMessage, retryable: false, unknown: false };
    this.onFailure();
  }
}

/** A published value has no effect, and a property that is null says no more than an absent one. */
function isHarmlessChange({ kind }: Spec, input: string | undefined, recorded: Spec): boolean {
  return kind === "publish" || (!!input?.includes("null") && matchesWithoutNulls(input, recorded.digest));
}
