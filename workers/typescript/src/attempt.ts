import { deferrals } from "./deferral.js";
import type { Task } from "./gen/orbit/worker/v1/worker_pb.js";
import { decode, encode } from "./json.js";
import type { Outcome } from "./outcome.js";
import { scope } from "./scope.js";
import { type CancelReason, CLEANUP_MS, type Context, execute, type ExecuteOptions, report } from "./task.js";
import type { TaskDefinition } from "./task.js";
import { describe } from "./thrown.js";
import { within } from "./wait.js";

const ABORT_MESSAGES: Record<CancelReason, string> = {
  timeout: "the task timed out",
  requested: "the task was cancelled",
  shutdown: "the worker has stopped",
  uncaught: "the handler left an error uncaught",
};

interface AttemptOptions extends ExecuteOptions {
  heartbeat: (details?: Uint8Array) => void;
  requestToken: (signal: AbortSignal) => Promise<string>;
  warn: (message: string) => void;
}

const OWNER = Symbol("attempt");

/** A field of a context that is computed when it is read. It can be spread and replaced like any other. */
function accessor(name: keyof Context, read: (attempt: Attempt) => unknown): [string, PropertyDescriptor] {
  function get(this: { [OWNER]: Attempt }): unknown {
    return read(this[OWNER]);
  }
  function set(this: object, value: unknown): void {
    Object.defineProperty(this, name, { value, writable: true, enumerable: true, configurable: true });
  }
  return [name, { get, set, enumerable: true, configurable: true }];
}

/** One delivery of a task: its context, its cancellation and its uncaught errors. */
export class Attempt {
  /** Signals are costly and rarely read. All contexts share these getters, so that V8 gives them one shape. */
  static readonly #ACCESSORS = [
    accessor("lastDetails", ({ task }) => task.lastHeartbeatDetails && decode(task.lastHeartbeatDetails)),
    accessor("cancelReason", (attempt) => attempt.#cancelReason),
    accessor("signal", (attempt) => attempt.#cancel.signal),
    accessor("shuttingDown", (attempt) => attempt.#shutdown.signal),
  ];

  readonly ctx: Context;
  readonly #cancel = new AbortController();
  readonly #shutdown = new AbortController();
  readonly #cancelled = Promise.withResolvers<void>();
  readonly #uncaught = Promise.withResolvers<void>();
  #uncaughtOutcome?: Outcome;
  #cancelReason?: CancelReason;
  #finished = false;

  constructor(
    private readonly task: Task,
    private readonly options: AttemptOptions,
  ) {
    this.ctx = this.#context();
    deferrals.set(this.ctx, { requestToken: () => options.requestToken(this.ctx.signal) });
  }

  /** Runs the handler after `predecessor`, unless the attempt is cancelled first. */
  async run(definition: TaskDefinition, predecessor?: Promise<unknown>): Promise<Outcome> {
    if (predecessor) await Promise.race([predecessor, this.#cancelled.promise]);
    if (this.#cancelReason) return report(this.ctx.signal.reason, this.ctx.signal, this.options);
    const handler = this.inScope(() => execute(definition, this.task.input, this.ctx, this.options));
    // A callback that threw may have been the one to settle the handler's promise.
    const outcome = await Promise.race([handler, this.#uncaught.promise.then(() => within(CLEANUP_MS, handler))]);
    this.#finished = true;
    return this.#uncaughtOutcome ?? outcome!;
  }

  cancel(reason: CancelReason): void {
    this.#cancelReason ??= reason;
    if (reason === "shutdown") this.announceShutdown();
    this.inScope(() => this.#cancel.abort(new DOMException(ABORT_MESSAGES[reason], "AbortError")));
    this.#cancelled.resolve();
  }

  announceShutdown(): void {
    this.inScope(() => this.#shutdown.abort(new DOMException("the worker is shutting down", "AbortError")));
  }

  /** Gives `work` the attempt's log fields, and attributes its uncaught errors to the attempt. */
  inScope<T>(work: () => T): T {
    return scope.run({ ctx: this.ctx, onUncaught: (error) => this.#onUncaught(error) }, work);
  }

  #onUncaught(error: unknown): void {
    this.options.warn(`task ${this.task.taskName} left an error uncaught: ${describe(error)}`);
    if (this.#finished) return;
    // The rest of the handler was still running, so its side effect may have happened.
    this.#uncaughtOutcome ??= { ...report(error, this.ctx.signal, this.options), unknown: true };
    this.#uncaught.resolve();
    this.cancel("uncaught");
  }

  #context(): Context {
    const { task } = this;
    const fields: Omit<Context, "signal"> = {
      task: task.taskName,
      executionId: task.executionId,
      run: task.run,
      workflow: task.workflow,
      workflowVersion: task.workflowVersion,
      stepId: task.stepId,
      idempotencyKey: task.idempotencyKey,
      attempt: task.attempt,
      redelivery: task.redelivery,
      traceparent: task.traceparent,
      deadline: task.deadlineMs === undefined ? undefined : new Date(Number(task.deadlineMs)),
      heartbeat: (value) => this.options.heartbeat(value === undefined ? undefined : encode(value)),
    };
    Object.defineProperty(fields, OWNER, { value: this });
    for (const [name, descriptor] of Attempt.#ACCESSORS) Object.defineProperty(fields, name, descriptor);
    return fields as Context;
  }
}
