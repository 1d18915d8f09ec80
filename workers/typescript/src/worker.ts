import { on } from "node:events";
import { hostname } from "node:os";
import { Worker as Thread } from "node:worker_threads";
import { messageOf, OrbitError } from "./errors.js";
import { checkInteger, connectionOptions, MAX_TIMER_MS, parseAddresses } from "./options.js";
import type { ConnectionOptions, Logger, Metric } from "./options.js";
import { Runner } from "./runner.js";
import type { Schema } from "./schema.js";
import type { Command, SessionConfig, SessionEvent } from "./session/messages.js";
import type { Handler, TaskDefinition } from "./task.js";

export interface WorkerOptions extends ConnectionOptions {
  /** Stable across restarts. Defaults to the host name. */
  id?: string;
  /** Maximum number of concurrent tasks. Defaults to 8. */
  slots?: number;
  /** Stores the session id, so that tasks are redelivered immediately after a crash. One file per process. */
  sessionFile?: string;
  /** Defaults to standard error. */
  logger?: Logger;
  onMetric?: (metric: Metric) => void;
}

export interface RunOptions {
  /** Time that running tasks get to finish at shutdown. Defaults to 30,000. */
  graceMs?: number;
  /** Starts the shutdown. Without it, SIGTERM and SIGINT do. */
  signal?: AbortSignal;
}

const STDERR_LOGGER: Logger = {
  info: (message) => console.error(`INFO orbit: ${message}`),
  warn: (message) => console.error(`WARN orbit: ${message}`),
};

/** Runs task handlers. The connection has its own thread, so heartbeats continue while a handler blocks. */
export class Worker {
  readonly #tasks = new Map<string, TaskDefinition>();
  readonly #config: Omit<SessionConfig, "contracts">;
  readonly #logger: Logger;
  readonly #onMetric: WorkerOptions["onMetric"];
  #running = false;

  constructor(addresses: string | readonly string[], options: WorkerOptions = {}) {
    this.#config = {
      addresses: parseAddresses(addresses),
      connection: connectionOptions(options),
      id: options.id ?? hostname(),
      slots: checkInteger("slots", options.slots ?? 8, 1, 10_000),
      sessionFile: options.sessionFile,
    };
    this.#logger = options.logger ?? STDERR_LOGGER;
    this.#onMetric = options.onMetric;
  }

  /** Adds the handler for one version of a task. The returned definition can be run by `orbit-sdk/testing`. */
  task<I, O>(
    name: string,
    options: { version: string; input?: Schema<I> },
    handler: Handler<I, O>,
  ): TaskDefinition<I, O> {
    const { version, input } = options;
    const key = `${name}@${version}`;
    if (!name || !version || !handler) throw new TypeError("a task needs a name, a version and a handler");
    if (this.#running) throw new Error("add all tasks before calling run()");
    if (this.#tasks.has(key)) throw new Error(`task ${key} already has a handler`);
    const definition = { name, version, input, handler };
    this.#tasks.set(key, definition);
    return definition;
  }

  /** Runs until shutdown. Rejects with an OrbitError if a node refuses the worker. */
  async run({ graceMs = 30_000, signal }: RunOptions = {}): Promise<void> {
    checkInteger("graceMs", graceMs, 0, MAX_TIMER_MS);
    if (this.#tasks.size === 0) throw new Error("add at least one task before calling run()");
    if (this.#running) throw new Error("the worker is already running");
    if (signal?.aborted) return;

    const contracts = [...this.#tasks.values()].map((task) => ({ taskName: task.name, contractVersion: task.version }));
    const workerData: SessionConfig = { ...this.#config, contracts };
    const thread = new Thread(new URL("./session/thread.js", import.meta.url), { workerData, execArgv: [] });
    const send = (command: Command): void => thread.postMessage(command);
    const stop = (): void => send({ type: "stop", graceMs });
    const record = (metric: Metric): void => this.#record(metric);
    const runner = new Runner({ tasks: this.#tasks, slots: workerData.slots, logger: this.#logger, record, send });
    this.#running = true;
    if (signal) signal.addEventListener("abort", stop);
    else process.on("SIGTERM", stop).on("SIGINT", stop);
    try {
      await this.#serve(thread, runner);
    } finally {
      runner.close();
      await thread.terminate();
      signal?.removeEventListener("abort", stop);
      process.off("SIGTERM", stop).off("SIGINT", stop);
      this.#running = false;
    }
  }

  async #serve(thread: Thread, runner: Runner): Promise<void> {
    for await (const [event] of on(thread, "message") as AsyncIterable<[SessionEvent]>) {
      switch (event.type) {
        case "task":
          void runner.run(event.task);
          break;
        case "cancel":
          runner.cancel(event.token, event.reason);
          break;
        case "log":
          this.#logger[event.level](event.message);
          break;
        case "connected":
          this.#logger.info(`connected to ${event.address}`);
          this.#record(event);
          break;
        case "refused":
          throw new OrbitError(event.code, event.message);
        case "stopped":
          return;
      }
    }
  }

  #record(metric: Metric): void {
    try {
      this.#onMetric?.(metric);
    } catch (error) {
      this.#logger.warn(`onMetric threw: ${messageOf(error)}`);
    }
  }
}
