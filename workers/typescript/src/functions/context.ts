// The API that a function's code sees.
import { Failure, type FailureOptions } from "../errors.js";
import type { Logger } from "../options.js";
import type { Handler } from "../task.js";
import type { SignalRef, Target } from "./definition.js";

/** Milliseconds, or a text such as `250ms`, `1h30m` or `7d`. */
export type Duration = number | string;
export type Late = "run" | "skip";
/** A late step returns null if it is skipped or in a trial replay. */
type Result<T, L> = StepPromise<[L] extends [never] ? T : T | null>;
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

export interface RetryOptions {
  maxAttempts?: number;
  initialDelay?: Duration;
  multiplier?: number;
  maxDelay?: Duration;
  jitter?: number;
  nonRetryable?: readonly string[];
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
  /** Stops and compensates the step. It then fails with STEP_CANCELLED, unless it had a result already. */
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
export type RaceResult<B extends Record<string, () => unknown>> = {
  [Name in keyof B]: { winner: Name; value: Awaited<ReturnType<B[Name]>> };
}[keyof B];

/** Adds steps to a durable function. Inputs and results pass through JSON, also in the first run. */
export interface FunctionContext<Input = unknown> {
  readonly executionId: string;
  readonly run: number;
  /** The worker's logger. It is silent during a replay. */
  readonly log: Logger;

  /** Runs `body` in this process, as a task with retries. */
  step<O>(name: string, body: Handler<null, O>): StepPromise<O>;
  step<I, O, L extends Late = never>(
    name: string,
    body: Handler<I, O>,
    input: I,
    options?: StepOptions<L>,
  ): Result<O, L>;
  /** Calls a task, or starts a workflow or function as a child. */
  call<I, O, L extends Late = never>(
    name: string,
    target: Target<I, O>,
    input: Fixed<I>,
    options?: CallStepOptions<L>,
  ): Result<O, L>;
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
  scope<T, L extends Late = never>(name: string, body: () => T | Promise<T>, options?: ScopeOptions<L>): Result<T, L>;
  /** Runs each branch as a scope. The first to end decides, and the others are stopped and compensated. */
  race<B extends Record<string, () => unknown>, L extends Late = never>(
    name: string,
    branches: B,
    options?: BlockOptions<L>,
  ): Result<RaceResult<B>, L>;
  /** Runs `body` as a scope until it is done. A replay resumes at the open iteration. Iterations count from 1. */
  repeat<S, R = S, L extends Late = never>(
    name: string,
    state: S,
    body: (state: S, iteration: number) => Iteration<Fixed<S>, R> | Promise<Iteration<Fixed<S>, R>>,
    options?: BlockOptions<L>,
  ): Result<R, L>;
  /** Sets the value of the query `name`. */
  publish(name: string, value: unknown, options?: IdentityOptions): StepPromise<null>;
  /** Records the node's time, as a step named `now`. */
  now<L extends Late = never>(options?: IdentityOptions<L>): Result<Date, L>;
  /** A number from 0 to below 1 that is the same in every replay. It is not a secret. */
  random(name: string): number;
  /** A UUID that is the same in every replay. It is not a secret. */
  uuid(name: string): string;
  /** Ends this run, and starts the next with an empty history. Return its result. */
  continueAsNew(input: Input): Promise<never>;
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
