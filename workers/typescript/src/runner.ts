import { Attempt } from "./attempt.js";
import { BlockMonitor } from "./block-monitor.js";
import type { Task } from "./gen/orbit/worker/v1/worker_pb.js";
import { isUnixTimeMs, type Logger, type Metric } from "./options.js";
import { type Outcome, sdkFailure } from "./outcome.js";
import type { Command } from "./session/messages.js";
import type { CancelReason, ExecuteOptions, TaskDefinition } from "./task.js";

/** Time after its cancellation at which a handler that still runs is taken to be stuck. */
const OVERDUE_MS = 10_000;

interface RunnerOptions extends ExecuteOptions {
  /** Keyed by `name@version`. */
  tasks: ReadonlyMap<string, TaskDefinition>;
  /** The end of all attempts so far, by idempotency key. It outlives the runner, as handlers can. */
  busyKeys: Map<string, Promise<unknown>>;
  slots: number;
  logger: Logger;
  record: (metric: Metric) => void;
  requestToken: (taskToken: string, signal: AbortSignal) => Promise<string>;
  send: (command: Command) => void;
}

/** Runs handlers on the application's thread, one at a time for each idempotency key. */
export class Runner {
  onSlotFree?: () => void;
  onOverdue?: (token: string) => void;
  readonly #running = new Map<string, Attempt>();
  /** Attempts that wait for a slot. Tasks and inline steps are dispatched separately, so both can claim the last. */
  readonly #queued = new Map<string, () => void>();
  /** The timers after which cancelled attempts are overdue. */
  readonly #cancelled = new Map<string, NodeJS.Timeout>();
  readonly #overdue = new Set<string>();
  readonly #monitor = new BlockMonitor(
    () => [...this.#running.values()].map(({ ctx }) => ctx.task ?? ctx.stepId),
    (message) => this.options.logger.warn(message),
  );
  #shuttingDown = false;

  constructor(private readonly options: RunnerOptions) {}

  get running(): number {
    return this.#running.size;
  }

  get freeSlots(): number {
    return this.options.slots - this.#running.size;
  }

  /** True if every slot is held by a handler that should have ended long ago. Node.js cannot stop one. */
  get isStalled(): boolean {
    return this.#overdue.size >= this.options.slots;
  }

  /** An inline step brings its own definition, and its function reports the outcome. */
  async run(task: Task, inline?: TaskDefinition, onOutcome?: (outcome: Outcome) => void): Promise<void> {
    const { slots, logger, record, send, interceptors, stackTraces, blobs } = this.options;
    const { token, taskName: name } = task;
    const attempt = new Attempt(task, {
      interceptors,
      stackTraces,
      blobs,
      heartbeat: (details) => send({ type: "heartbeat", token, details }),
      requestToken: (signal) => this.options.requestToken(token, signal),
      warn: (message) => logger.warn(message),
    });
    if (this.#shuttingDown) attempt.announceShutdown();
    const started = performance.now();
    this.#monitor.check();
    this.#running.set(token, attempt);
    const slot = this.freeSlots < 0 ? new Promise<void>((start) => this.#queued.set(token, start)) : undefined;
    record({ type: "slots", busy: Math.min(slots, this.#running.size), total: slots });

    const outcome = await this.#execute(task, attempt, inline, slot);
    if (!onOutcome) send({ type: "result", token, outcome });

    this.#monitor.check();
    this.#freeSlot(token);
    onOutcome?.(outcome);
    const failure = "errorCode" in outcome ? outcome : undefined;
    if (failure?.errorCode === "UNHANDLED_ERROR") {
      attempt.inScope(() => logger.warn(`task ${name} threw ${failure.stack ?? failure.errorMessage}`));
    }
    if (failure && isUnixTimeMs(failure.retryAfterMs)) {
      const subject = `retryAfterMs of the failure ${failure.errorCode}`;
      attempt.inScope(() => logger.warn(`${subject} is a Unix time, so the retry waits an hour; pass a delay`));
    }
    record({ type: "task", task: name, durationMs: performance.now() - started, errorCode: failure?.errorCode });
    record({ type: "slots", busy: Math.min(slots, this.#running.size), total: slots });
  }

  cancel(token: string, reason: CancelReason): void {
    const attempt = this.#running.get(token);
    if (!attempt) return;
    attempt.cancel(reason);
    if (this.#cancelled.has(token)) return;
    this.#cancelled.set(token, setTimeout(() => this.#onOverdue(token, attempt), OVERDUE_MS).unref());
  }

  announceShutdown(): void {
    this.#shuttingDown = true;
    for (const attempt of this.#running.values()) attempt.announceShutdown();
  }

  close(): void {
    this.#monitor.close();
    for (const attempt of this.#running.values()) attempt.cancel("shutdown");
  }

  #onOverdue(token: string, { ctx }: Attempt): void {
    const { logger, slots } = this.options;
    this.#overdue.add(token);
    const held = `such handlers hold ${this.#overdue.size} of ${slots} slots`;
    logger.warn(`${ctx.task} of ${ctx.executionId} ignores its timeout or cancellation; ${held}`);
    this.onOverdue?.(token);
  }

  #freeSlot(token: string): void {
    this.#running.delete(token);
    clearTimeout(this.#cancelled.get(token));
    this.#cancelled.delete(token);
    this.#overdue.delete(token);
    // An attempt that was cancelled in the queue has no slot to pass on.
    const [next] = this.#queued.has(token) ? [token] : this.#queued.keys();
    if (next === undefined) return this.onSlotFree?.();
    this.#queued.get(next)?.();
    this.#queued.delete(next);
  }

  async #execute(task: Task, attempt: Attempt, inline?: TaskDefinition, slot?: Promise<void>): Promise<Outcome> {
    const { tasks, busyKeys } = this.options;
    const contract = `${task.taskName}@${task.contractVersion}`;
    const definition = inline ?? tasks.get(contract);
    if (!definition) return sdkFailure("NO_HANDLER", `this worker has no handler for ${contract}`);
    const key = task.idempotencyKey || task.token;
    const predecessor = busyKeys.get(key);
    const outcome = attempt.run(definition, slot?.then(() => predecessor) ?? predecessor);
    // An attempt that is cancelled while it waits ends before its predecessor.
    const end = Promise.all([predecessor, outcome]).then(() => {
      if (busyKeys.get(key) === end) busyKeys.delete(key);
    });
    busyKeys.set(key, end);
    return outcome;
  }
}
