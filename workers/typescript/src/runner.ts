import { BlockMonitor } from "./block-monitor.js";
import type { Task } from "./gen/orbit/worker/v1/worker_pb.js";
import { decode, encode } from "./json.js";
import type { Logger, Metric } from "./options.js";
import { type Outcome, sdkFailure } from "./outcome.js";
import type { Command } from "./session/messages.js";
import { type Context, execute, type TaskDefinition } from "./task.js";

interface RunnerOptions {
  /** Keyed by `name@version`. */
  tasks: ReadonlyMap<string, TaskDefinition>;
  slots: number;
  logger: Logger;
  record: (metric: Metric) => void;
  send: (command: Command) => void;
}

/** Runs handlers on the application's thread. */
export class Runner {
  readonly #running = new Map<string, { name: string; controller: AbortController }>();
  readonly #monitor = new BlockMonitor(
    () => [...this.#running.values()].map(({ name }) => name),
    (message) => this.options.logger.warn(message),
  );

  constructor(private readonly options: RunnerOptions) {}

  async run(task: Task): Promise<void> {
    const { slots, logger, record, send } = this.options;
    const { token, taskName: name } = task;
    const controller = new AbortController();
    const started = performance.now();
    this.#monitor.check();
    this.#running.set(token, { name, controller });
    record({ type: "slots", busy: this.#running.size, total: slots });

    const outcome = await this.#execute(task, controller.signal);
    send({ type: "result", token, outcome });

    this.#monitor.check();
    this.#running.delete(token);
    const failure = "output" in outcome ? undefined : outcome;
    if (failure?.errorCode === "UNHANDLED_ERROR") logger.warn(`task ${name} threw ${failure.errorMessage}`);
    record({ type: "task", task: name, durationMs: performance.now() - started, errorCode: failure?.errorCode });
    record({ type: "slots", busy: this.#running.size, total: slots });
  }

  cancel(token: string, reason: string): void {
    this.#running.get(token)?.controller.abort(new DOMException(reason, "AbortError"));
  }

  close(): void {
    this.#monitor.close();
    for (const token of this.#running.keys()) this.cancel(token, "the worker has stopped");
  }

  async #execute(task: Task, signal: AbortSignal): Promise<Outcome> {
    const key = `${task.taskName}@${task.contractVersion}`;
    const definition = this.options.tasks.get(key);
    if (!definition) return sdkFailure("NO_HANDLER", `this worker has no handler for ${key}`);
    return execute(definition, task.input, this.#context(task, signal));
  }

  #context(task: Task, signal: AbortSignal): Context {
    return {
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
      get lastDetails() {
        return task.lastHeartbeatDetails && decode(task.lastHeartbeatDetails);
      },
      signal,
      heartbeat: (value) => {
        const details = value === undefined ? undefined : encode(value);
        this.options.send({ type: "heartbeat", token: task.token, details });
      },
    };
  }
}
