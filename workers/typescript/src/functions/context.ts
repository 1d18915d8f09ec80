// The API that a function's code sees.
import { Failure, type FailureOptions } from "../errors.js";
import type { Logger } from "../options.js";
import type { Schema } from "../schema.js";
import type { Handler, TaskDefinition } from "../task.js";
import type { FunctionDefinition, SignalRef, Target, TargetRef } from "./definition.js";
import type { Json, NameIfChanged } from "./json-type.js";

/** Milliseconds, or a text such as `250ms`, `1h30m` or `7d`. */
export type Duration = number | string;
export type Late = "run" | "skip";
/** A late step returns null if it is skipped or in a trial replay. */
type Result<T, L> = StepPromise<[L] extends [never] ? T : T | null>;
/** The type of the `output` schema, if there is one. */
type Decoded<T, R> = [R] extends [never] ? T : Fixed<R>;
/** Like `NoInfer`, which compilers before 5.4 lack. */
export type Fixed<T> = [T][T extends unknown ? 0 : never];

export interface IdentityOptions<L extends Late = Late> {
  /** Identifies this use of the name in place of its position. */
  key?: string | number | bigint;
  /** Marks a new step, and says what runs do that have already passed it. */
  late?: L;
  /** The step's former name. A step that is recorded under it is accepted with any input. */
  was?: string;
}

export type ErrorClass = abstract new (...args: never[]) => Error;

export interface RetryOptions<Excluded = string> {
  maxAttempts?: number;
  initialDelay?: Duration;
  multiplier?: number;
  maxDelay?: Duration;
  jitter?: number;
  /** Error codes. An inline step and a scope also take error classes. */
  nonRetryable?: readonly Excluded[];
}

interface FailurePolicy {
  retry?: RetryOptions;
  /** With `suspend`, the last failure waits for a redrive and does not reach the code. */
  onFailure?: "fail" | "suspend";
}

interface Timeouts {
  /** Limits one attempt. */
  timeout?: Duration;
  queueTimeout?: Duration;
  heartbeatTimeout?: Duration;
}

/** The input of a compensation. */
export interface CompensationInput<I = unknown, O = unknown> {
  input: I;
  /** Null if the outcome is unknown. */
  output: O | null;
  unknown: boolean;
  /** The key of the compensated step. */
  idempotency_key: string | null;
}

export interface Compensation extends FailurePolicy, Timeouts {
  target: Target;
  /** Also runs it if the enclosing scope succeeds. */
  always?: boolean;
  language?: string;
}

export interface BlockOptions<L extends Late = Late> extends IdentityOptions<L> {
  /** Limits the whole step, with all its attempts. */
  deadline?: Duration;
}

export interface ScopeOptions<L extends Late = Late> extends BlockOptions<L> {
  compensate?: Target | Compensation;
}

export interface SendOptions<L extends Late = Late> extends ScopeOptions<L>, FailurePolicy {}
export interface StepOptions<L extends Late = Late> extends SendOptions<L>, Timeouts {}

/** The options of a step or scope whose code runs in this worker. */
export interface BodyOptions<R = unknown> {
  retry?: RetryOptions<string | ErrorClass>;
  /** Decodes the result from its JSON, for example into a `Date`. */
  output?: Schema<R>;
}

export interface InlineStepOptions<L extends Late = Late, R = unknown>
  extends Omit<StepOptions<L>, "retry">, BodyOptions<R> {}

/** The options that change the type of a result, in the place of an input that the body does not take. */
type ResultOptions<L, R> = { late: L; output?: Schema<R> } | { output: Schema<R> };

/** An input of type `any` is not taken for options. */
type NameIfOptions<I> = unknown extends I ? never : string;

export interface StartStepOptions<L extends Late = Late> extends StepOptions<L> {
  /** The id of the new execution. By default, it derives from this execution and the step. */
  id?: string;
}

/** The timeouts and `language` apply only to tasks. */
export interface CallStepOptions<L extends Late = Late> extends StepOptions<L> {
  language?: string;
}

export interface WaitOptions<L extends Late = Late> extends BlockOptions<L>, Pick<FailurePolicy, "onFailure"> {
  /** Fails the step with AWAIT_TIMEOUT. */
  timeout?: Duration;
  /** Required for a keyed signal. */
  correlationKey?: string | number | bigint;
}

/** The result of a step. It is rejected with a `StepFailed`. */
export interface StepPromise<T> extends Promise<T> {
  /**
   * Stops and compensates the step. It then fails with STEP_CANCELLED, unless it had a result already. A signal that
   * the code has not received goes back to the buffer.
   */
  cancel(): void;
}

/** A signal whose sender can wait for a reply. It is not JSON, so it cannot leave the scope of its wait. */
export interface ReceivedSignal<T = unknown, R = unknown> {
  readonly payload: T;
  /** Gives the sender this value, in a step named after the wait: `NAME_reply`. */
  readonly reply: (value: R, options?: IdentityOptions) => StepPromise<null>;
}

/** The next state of a `repeat`, or its result. */
export type Iteration<S, R = S> = { done: false; value: S } | { done: true; value: R };
type RepeatBody<S, R> = (state: S, iteration: number) => Iteration<Fixed<S>, R> | Promise<Iteration<Fixed<S>, R>>;
export type RaceResult<B extends Record<string, () => unknown>> = {
  [Name in keyof B]: { winner: Name; value: Awaited<ReturnType<B[Name]>> };
}[keyof B];

/** Adds steps to a durable function. Inputs and results pass through JSON, also in the first run. */
export interface FunctionContext<Input = unknown> {
  readonly executionId: string;
  readonly run: number;
  /** The worker's logger. It is silent during a replay. */
  readonly log: Logger;

  /** Runs `body` in this process, as a task with retries. If it takes no input, the options may follow it directly. */
  step<O>(name: NameIfChanged<O>, body: Handler<null, O>): StepPromise<Json<O>>;
  step<O>(name: string, body: Handler<null, O>): StepPromise<O>;
  step<I, O, L extends Late = never, R = never>(
    name: NameIfOptions<I>,
    body: Handler<I, O>,
    options: I & ResultOptions<L, R>,
  ): Result<Decoded<Json<O>, R>, L>;
  step<I, O, L extends Late = never, R = never>(
    name: NameIfChanged<O>,
    body: Handler<I, O>,
    input: I,
    options?: InlineStepOptions<L, R>,
  ): Result<Decoded<Json<O>, R>, L>;
  step<I, O, L extends Late = never, R = never>(
    name: string,
    body: Handler<I, O>,
    input: I,
    options?: InlineStepOptions<L, R>,
  ): Result<Decoded<O, R>, L>;
  /** Calls a task, or starts a workflow or function as a child. */
  call<I, O, L extends Late = never>(
    name: NameIfChanged<O>,
    target: TaskDefinition<I, O> | FunctionDefinition<I, O>,
    input: Fixed<I>,
    options?: CallStepOptions<L>,
  ): Result<Json<O>, L>;
  call<I, O, L extends Late = never>(
    name: string,
    target: Target<I, O>,
    input: Fixed<I>,
    options?: CallStepOptions<L>,
  ): Result<O, L>;
  /** Starts an execution that outlives this one, and returns its id without waiting for its end. */
  start<I, L extends Late = never>(
    name: string,
    target: FunctionDefinition<I> | TargetRef<I>,
    input: Fixed<I>,
    options?: StartStepOptions<L>,
  ): Result<string, L>;
  /** A negative duration counts as 0. */
  sleep(name: string, duration: Duration, options?: IdentityOptions): StepPromise<null>;
  sleepUntil(name: string, time: Date | number, options?: IdentityOptions): StepPromise<null>;
  waitForSignal<T, L extends Late = never>(name: string, signal: SignalRef<T>, options?: WaitOptions<L>): Result<T, L>;
  /** Like `waitForSignal`, but the code can reply to the sender. */
  receiveSignal<T, R, L extends Late = never>(
    name: string,
    signal: SignalRef<T, R>,
    options?: Omit<WaitOptions<L>, "correlationKey">,
  ): Result<ReceivedSignal<T, R>, L>;
  sendSignal<T>(
    name: string,
    signal: SignalRef<T>,
    executionId: string,
    payload: Fixed<T>,
    options?: SendOptions,
  ): StepPromise<null>;
  /** Groups the steps that `body` adds. If it fails, they are compensated. A replay returns its result. */
  scope<T, L extends Late = never, R = never>(
    name: NameIfChanged<T>,
    body: () => T | Promise<T>,
    options?: ScopeOptions<L> & BodyOptions<R>,
  ): Result<Decoded<Json<T>, R>, L>;
  scope<T, L extends Late = never, R = never>(
    name: string,
    body: () => T | Promise<T>,
    options?: ScopeOptions<L> & BodyOptions<R>,
  ): Result<Decoded<T, R>, L>;
  /** Runs the branches. The first to end decides, and the others are stopped and compensated. */
  race<B extends Record<string, () => unknown>, L extends Late = never>(
    name: NameIfChanged<Awaited<ReturnType<B[keyof B]>>>,
    branches: B,
    options?: BlockOptions<L>,
  ): Result<{ [Name in keyof B]: { winner: Name; value: Json<Awaited<ReturnType<B[Name]>>> } }[keyof B], L>;
  race<B extends Record<string, () => unknown>, L extends Late = never>(
    name: string,
    branches: B,
    options?: BlockOptions<L>,
  ): Result<RaceResult<B>, L>;
  /** Runs `body` as a scope until it is done. A replay resumes at the open iteration. Iterations count from 1. */
  repeat<S, R = S, L extends Late = never>(
    name: NameIfChanged<S>,
    state: S,
    body: (state: Json<Fixed<S>>, iteration: number) => ReturnType<RepeatBody<S | Json<Fixed<S>>, R>>,
    options?: BlockOptions<L>,
  ): Result<Json<R>, L>;
  repeat<S, R, L extends Late = never>(
    name: NameIfChanged<R>,
    state: S,
    body: RepeatBody<Fixed<S>, R>,
    options?: BlockOptions<L>,
  ): Result<Json<R>, L>;
  // These two take the type of the state from its value, or else from the annotation of the body.
  repeat<S, R = S, L extends Late = never>(
    name: string,
    state: S,
    body: RepeatBody<Fixed<S>, R>,
    options?: BlockOptions<L>,
  ): Result<R, L>;
  repeat<S, R = S, L extends Late = never>(
    name: string,
    state: Fixed<S>,
    body: RepeatBody<S, R>,
    options?: BlockOptions<L>,
  ): Result<R, L>;
  /** Sets the value of the query `name`. */
  publish(name: string, value: unknown, options?: IdentityOptions): StepPromise<null>;
  /** Sets mutable attributes of the execution, in a step called `name`. Null clears one, and undefined leaves it. */
  setAttributes(
    name: string,
    values: Readonly<Record<string, string | number | bigint | boolean | Date | null | undefined>>,
    options?: IdentityOptions,
  ): StepPromise<null>;
  /** Records the node's time, as a step named `now`. */
  now<L extends Late = never>(options?: IdentityOptions<L>): Result<Date, L>;
  /** A number from 0 to below 1 that is the same in every replay. It is not a secret. */
  random(name: string): number;
  /** A UUID that is the same in every replay. It is not a secret. */
  uuid(name: string): string;
  /**
   * Ends this run, and starts the next with an empty history. Return its result. If `input` is a function, it is called
   * for the input once the listeners are idle.
   */
  continueAsNew(input: Input | (() => Input)): Promise<never>;
}

/** The failure of a step. If the code does not catch it, the enclosing scope or function fails with the same error. */
export class StepFailed extends Failure {
  constructor(
    /** The step's key, such as `main.pay@1`. */
    readonly step: string,
    code: string,
    options: FailureOptions = {},
  ) {
    super(code, { retryable: false, ...options });
    Object.defineProperty(this, "name", { value: "StepFailed" });
  }
}
