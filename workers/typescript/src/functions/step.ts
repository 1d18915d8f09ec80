import { parse } from "../json.js";
import type { Handler } from "../task.js";
import { asSdk, type Work, workOf } from "./beneficiaries.js";
import { StepFailed, type StepPromise } from "./context.js";
import type { SignalRef, Target } from "./definition.js";
import type { Handling } from "./listeners.js";
import { opaque } from "./opaque-references.js";
import type { Signal } from "./pending-signals.js";
import { followThen, type Strand } from "./promise-graph.js";
import type { StepRecord } from "./protocol.js";
import type { Spec } from "./spec.js";
import type { Suspension } from "./unhandled-signals.js";

/** A linked list with one link for each wait. Only the identity of a link matters. */
export interface WaitChain {
  previous?: WaitChain;
}

export interface StepRequest {
  spec: Spec;
  payload?: string;
  inline?: Step["inline"];
  bodies?: unknown[];
}

interface Block {
  open: Set<Step>;
  /** The uses of each name. */
  counts: Map<string, number>;
  ignored: Set<Step>;
  /** The suspended handlers of signals. */
  suspensions: Set<Suspension>;
  /** The signals that have led to no effect. */
  signals: Set<Signal>;
}

/** A requested step, an iteration, or the function itself. */
export class Step {
  /** The number of steps from the function down to this one. */
  readonly depth: number;
  /** Set while its code runs. */
  block?: Block;
  inline?: { body: Handler<unknown, unknown>; input: string };
  /** The innermost step that is declared late: this one, or a block around it. */
  lateRoot?: Step;
  /** The journal does not have it. */
  isNew: boolean;
  /** It is new, and is skipped if the run has passed it. */
  maySkip = false;
  /** It is a new wait, and this retired step may have its signal. */
  retiredConsumer?: string;
  /** The former name that the code declares. */
  was?: string;
  /** Differs from the name in the key if `was` has matched. */
  name?: string;
  isSkipped = false;
  /** The code has cancelled it. */
  isCancelled = false;
  /** It has a `cancel` entry, which takes back a revocable result. */
  isStopping = false;
  /** It is a wait that lost a native race, and was cancelled in favour of a later one. */
  isReplaced = false;
  /** It is a recorded wait whose signal the node cannot take back. */
  keepsSignal = false;
  /** For a block: the application's function. */
  code?: unknown;
  /** The promise of that function's result. */
  main?: Work;
  /** The application's functions that an inline step or a block runs, even if this replay does not. */
  bodies: unknown[] = [];
  /** It is a block whose code has run in this replay. */
  isEntered = false;
  /** It is a block in which code has begun an effect, replied or published. */
  hasActed = false;
  /** True for a block whose code changes an outer variable. */
  writesOuterVariable = false;
  isLongSleep = false;
  /** It is an inline step with a timeout that begins at its dispatch. */
  isTimed = false;
  /** The result that is queued or delivered. */
  result?: StepRecord;
  isDelivered = false;
  /** Its result was due while its block was ending. */
  isWithheld = false;
  /** The number of callbacks on its promise, apart from those of native races that it has lost. */
  listeners = 1;
  /** The turn in which the code requested it. */
  turn = 0;
  /** The turn in which its code has returned, or 0. */
  returnTurn = 0;
  /** The functions that were running at its return or `continueAsNew`. */
  returningCode?: Strand[];
  /** It is a finished block that the replay enters, or a step in one. Nothing is sent or reported for it. */
  isPast: boolean;
  /** It is a block whose failure may compensate something. */
  hasEffects = false;
  /** It is new, and the code has requested it in a `finally`. */
  isCleanup = false;
  /** The code has awaited or cancelled it. */
  isAwaited = true;
  /** For a block: the keys of the waits that have taken a signal in it. */
  takers?: string[];
  /** The signal that has led to it. */
  handling?: Handling;
  /** The listener of that signal has requested it, or code that the listener has started. */
  isOfListener = false;
  /** The function that has requested it, and later the one that awaits it. */
  strand?: Strand;
  /** For a wait, race or scope: the calling JavaScript functions, nearest first. */
  callers: { place: string; name: string }[] = [];
  /** It is a member of `Promise.race` or `Promise.any`. */
  isRaced = false;
  /** The result of the newest `Promise.all` or similar that has it, until it loses there. */
  group?: Strand;
  /** It has lost a native race. */
  isLoser = false;
  /** The promise of its result. */
  work?: Work;
  /** It is a wait for a signal or a timer, or a block with one. */
  hasWaited = false;
  /** For a wait or block inside a block: the code that gets its result may store that in outer state. */
  mayBeStored = false;
  /** For a block in which code has received a signal: the names of those that the node would return at a stop. */
  received?: Set<string>;
  /** It is a block in which code has received a signal, and may have stored it. */
  mayHaveStoredSignal = false;
  /** The waits whose results have led to it. */
  earlierWaits?: WaitChain;
  /** If its code has got a lock from a handler: the sleep before that. */
  sleepBeforeLock?: Step;
  /** For a wait that returns only the payload: its signal. */
  signal?: SignalRef;
  /** For a call in a branch of a race, which may become a direct step. */
  call?: { target: Target; payload?: string };
  onResult?: (result: StepRecord) => void;
  /** Called when a delivered result is taken back. */
  onReopen?: () => void;

  constructor(
    /** It changes if a replaced wait waits again. */
    public key: string,
    readonly spec: Spec,
    readonly parent?: Step,
  ) {
    this.depth = parent ? parent.depth + 1 : 0;
    this.lateRoot = parent?.lateRoot;
    this.isPast = parent?.isPast ?? false;
    this.isNew = parent?.isNew ?? false;
  }

  get hasResult(): boolean {
    return !!this.result;
  }

  /** This step, and the blocks around it. */
  chain(): Step[] {
    return [this, ...(this.parent?.chain() ?? [])];
  }

  /** A step is ignored if nothing awaits it, and it holds a signal or is a losing wait that may still take one. */
  updateIgnored(): void {
    const mayHoldSignal = this.isDelivered ? this.result?.isRevocable : this.isLoser && this.spec.kind === "await";
    const ignored = this.parent?.block?.ignored;
    if (mayHoldSignal && this.listeners === 0 && !this.isStopping) ignored?.add(this);
    else ignored?.delete(this);
  }

  /** Counts a use of a name in this scope, and returns its number. */
  count(name: string): number {
    const count = (this.block?.counts.get(name) ?? 0) + 1;
    this.block?.counts.set(name, count);
    return count;
  }

  /** The key of the next use of a name in this scope. */
  nextKey(name: string): string {
    return `${this.key}.${name}@${(this.block?.counts.get(name) ?? 0) + 1}`;
  }

  toString(): string {
    return this.spec.source ? `${this.key} at ${this.spec.source}` : this.key;
  }
}

export type Convert = (value: unknown, result: StepRecord, step: Step) => unknown;

/** Not a native promise, because `await` does not call the `then` of those. Without a step, it never settles. */
export class StepHandle<T> implements StepPromise<T> {
  readonly [Symbol.toStringTag] = "StepPromise";
  readonly #step?: Step;
  #promise: Promise<T>;

  constructor(
    step?: Step,
    convert?: Convert,
    readonly cancel: () => void = () => {},
  ) {
    this.#step = step;
    this.#promise = step ? this.#nextResult(step, convert) : new Promise(() => {});
    if (!step) return;
    step.work = workOf(this.#promise);
    step.isAwaited = false;
    step.listeners = 0;
    step.onReopen = () => void (step.work = workOf((this.#promise = this.#nextResult(step, convert))));
  }

  static stepOf(value: unknown): Step | undefined {
    return value instanceof StepHandle ? value.#step : undefined;
  }

  /** Lets the SDK observe a step without awaiting it. */
  static promiseOf<T>(handle: StepHandle<T>): Promise<T> {
    return handle.#promise;
  }

  then<A = T, B = never>(
    onValue?: ((value: T) => A | PromiseLike<A>) | null,
    onError?: ((error: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    const step = this.#step;
    if (step) {
      step.isAwaited = true;
      step.listeners++;
      step.updateIgnored();
    }
    const [promise, strand] = followThen([onValue, onError], () => this.#promise.then(onValue, onError));
    if (step) step.strand = strand;
    return promise;
  }

  catch<B = never>(onError?: ((error: unknown) => B | PromiseLike<B>) | null): Promise<T | B> {
    return this.then(undefined, onError);
  }

  finally(onEnd?: (() => void) | null): Promise<T> {
    return this.then().finally(onEnd);
  }

  #nextResult(step: Step, convert?: Convert): Promise<T> {
    return new Promise((resolve, reject) => {
      step.onResult = (result) => {
        const { payload, error } = result;
        const value = payload === undefined ? undefined : parse(payload);
        // The code may await the step only later.
        if (error || convert) void asSdk(() => this.#promise.catch(() => {}));
        if (error) reject(new StepFailed(step.key, error.code, { ...error, details: value }));
        else resolve((convert && !step.isSkipped ? convert(value ?? null, result, step) : opaque(value ?? null)) as T);
      };
    });
  }
}
