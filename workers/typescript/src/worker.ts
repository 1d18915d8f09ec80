import { on } from "node:events";
import { hostname } from "node:os";
import type { Worker as Thread } from "node:worker_threads";
import { payloadsOf } from "./blobs/transfer.js";
import { attempt, messageOf, OrbitError } from "./errors.js";
import { Failover } from "./failover.js";
import { buildId, codeDigest } from "./functions/build-id.js";
import type { FunctionContext } from "./functions/context.js";
import { contractsOf, type FunctionDefinition, type FunctionOptions } from "./functions/definition.js";
import { installGuards, noteCodeFile } from "./functions/guards.js";
import { FunctionHost } from "./functions/host.js";
import { inspection } from "./functions/inspection.js";
import { stepId } from "./functions/names.js";
import { applicationFrame } from "./functions/source-line.js";
import { WorkerService } from "./gen/orbit/worker/v1/worker_pb.js";
import { checkInteger, connectionOptions, MAX_TIMER_MS, parseAddresses } from "./options.js";
import type { ConnectionOptions, FunctionReplayed, Logger, Metric } from "./options.js";
import { Runner } from "./runner.js";
import type { Schema } from "./schema.js";
import { containUncaughtErrors } from "./scope.js";
import { isBundled } from "./sdk-location.js";
import { LAST_OUTPUT_BYTES } from "./session/last-output.js";
import type { Command, SessionConfig, SessionEvent, TokenReply } from "./session/messages.js";
import { type SessionPort, startSession } from "./session/start.js";
import type { ExecuteOptions, Handler, TaskDefinition } from "./task.js";
import { checkToken } from "./token.js";
import { describe } from "./thrown.js";

export interface WorkerOptions extends ConnectionOptions, ExecuteOptions {
  /** Stable across restarts. Defaults to the host name. */
  id?: string;
  /** Maximum number of concurrent tasks. Defaults to 8. */
  slots?: number;
  /** Stores the session id, so that tasks are redelivered immediately after a crash. One file per process. */
  sessionFile?: string;
  /** Defaults to standard error. */
  logger?: Logger;
  onMetric?: (metric: Metric) => void;
  onReplay?: (replay: FunctionReplayed) => void;
  /** Idle time after which a durable function leaves this worker's memory. Defaults to 300,000. */
  parkAfterMs?: number;
  /** Maximum number of idle functions in memory. Defaults to 1,000. */
  maxIdleFunctions?: number;
  /**
   * Time for which a function's code may run without waiting for a step. The function is then suspended, and the
   * worker stops. Defaults to 30,000; `Infinity` turns it off, as needed for breakpoints.
   */
  maxTurnMs?: number;
  /**
   * Suspends a function that uses a clock, random number or socket outside a step. This wraps `Date`, `Math.random`,
   * `fetch` and others once the worker has a function. By default, only the JavaScript functions that request steps
   * are checked. `true` checks their whole files, and `false` wraps nothing.
   */
  guardGlobals?: boolean;
}

export interface RunOptions {
  /** Time that running tasks get to finish at shutdown. Defaults to 30,000. */
  graceMs?: number;
  /** Starts the shutdown. Without it, SIGTERM and SIGINT do. */
  signal?: AbortSignal;
  /**
   * Time after `run` returns at which the process exits, if a handler that ignores its cancellation is still running.
   * It applies only after SIGTERM or SIGINT, not with `signal`. Defaults to 5,000; `Infinity` turns it off.
   */
  exitAfterMs?: number;
}

const CALL_RETRY_MS = 30_000;
const BUNDLE_NOTICE =
  "orbit-sdk is bundled, so the connection shares the application's thread; " +
  "keep the package external if handlers block the event loop";

const STDERR_LOGGER: Logger = {
  info: (message) => console.error(`INFO orbit: ${message}`),
  warn: (message) => console.error(`WARN orbit: ${message}`),
};

/**
 * Runs task handlers. The connection has its own thread, so heartbeats continue while a handler blocks.
 *
 * An attempt waits while a handler with the same idempotency key is still running in this worker.
 * An exception in a handler's callback, or a rejection that it leaves unhandled, fails the attempt and aborts its
 * signal. The process keeps running, and its own `uncaughtException` listeners still see the error.
 */
export class Worker {
  readonly #tasks = new Map<string, TaskDefinition>();
  readonly #codeDigests: string[] = [];
  readonly #functions = new Map<string, FunctionDefinition>();
  readonly #functionLimits: { parkAfterMs: number; maxIdleFunctions: number; maxTurnMs: number };
  readonly #config: Omit<SessionConfig, "contracts">;
  readonly #logger: Logger;
  readonly #options: WorkerOptions;
  readonly #busyKeys = new Map<string, Promise<unknown>>();
  #running = false;

  constructor(addresses: string | readonly string[], options: WorkerOptions = {}) {
    const { token, ...connection } = connectionOptions(options);
    const remoteToken = typeof token === "function";
    this.#config = {
      addresses: parseAddresses(addresses),
      connection: { ...connection, token: remoteToken ? undefined : token },
      remoteToken,
      id: options.id ?? hostname(),
      slots: checkInteger("slots", options.slots ?? 8, 1, 10_000),
      sessionFile: options.sessionFile,
    };
    const { parkAfterMs = 300_000, maxIdleFunctions = 1_000, maxTurnMs = 30_000 } = options;
    this.#functionLimits = {
      parkAfterMs: checkInteger("parkAfterMs", parkAfterMs, 0, MAX_TIMER_MS),
      maxIdleFunctions: checkInteger("maxIdleFunctions", maxIdleFunctions, 0, 10_000),
      maxTurnMs: checkInteger("maxTurnMs", Math.min(maxTurnMs, MAX_TIMER_MS), 100, MAX_TIMER_MS),
    };
    payloadsOf(options.blobs); // Refuses a wrong option before a handler runs.
    const logger = options.logger ?? STDERR_LOGGER;
    // A logger that throws must not cost a slot.
    this.#logger = {
      info: (message) => attempt(() => logger.info(message)),
      warn: (message) => attempt(() => logger.warn(message)),
    };
    this.#options = { ...options, interceptors: [...(options.interceptors ?? [])] };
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

  /** Adds a durable function. Pass the returned definition to `client.deploy`, or call it from another function. */
  function<I, O>(
    name: string,
    options: FunctionOptions<I, O>,
    handler: (input: I, ctx: FunctionContext<I>) => O | Promise<O>,
  ): FunctionDefinition<I, O> {
    if (!name || !options.version || !handler) throw new TypeError("a function needs a name, a version and a handler");
    if (this.#running) throw new Error("add all functions before calling run()");
    if (options.uses?.some((used) => typeof used !== "object" || !used?.name)) {
      throw new TypeError("uses takes definitions and references, such as the results of worker.task and signalRef");
    }
    const retired = options.retired?.map(stepId);
    if (this.#options.guardGlobals !== false) installGuards();
    noteCodeFile();
    const definition = { ...options, retired, kind: "function", name, handler } as const;
    const keys = contractsOf(definition).map(({ taskName, contractVersion }) => `${taskName}@${contractVersion}`);
    const taken = keys.find((key) => this.#functions.has(key));
    if (taken) throw new Error(`function ${taken} already has a handler`);
    for (const key of keys) {
      this.#functions.set(key, definition);
      inspection.current?.functions.set(key, definition);
    }
    this.#codeDigests.push(codeDigest(handler.toString(), applicationFrame()?.file));
    return definition;
  }

  /** @internal A worker with the same handlers and hooks for a test node. */
  copyFor(address: string): Worker {
    const unset = { tls: undefined, token: undefined, tokenFile: undefined, sessionFile: undefined };
    const copy = new Worker(address, { ...this.#options, ...unset });
    for (const [key, definition] of this.#tasks) copy.#tasks.set(key, definition);
    for (const [key, definition] of this.#functions) copy.#functions.set(key, definition);
    return copy;
  }

  /** Runs until shutdown. Rejects with an OrbitError if a node refuses the worker. */
  async run({ graceMs = 30_000, signal, exitAfterMs = 5_000 }: RunOptions = {}): Promise<void> {
    checkInteger("graceMs", graceMs, 0, MAX_TIMER_MS);
    if (exitAfterMs !== Infinity) checkInteger("exitAfterMs", exitAfterMs, 0, MAX_TIMER_MS);
    if (inspection.current) return inspection.current.halt();
    if (this.#tasks.size + this.#functions.size === 0) throw new Error("add at least one task before calling run()");
    if (this.#running) throw new Error("the worker is already running");
    if (signal?.aborted) return;

    const contracts = [...this.#tasks.values()].map((task) => ({ taskName: task.name, contractVersion: task.version }));
    contracts.push(...[...new Set(this.#functions.values())].flatMap(contractsOf));
    const lastOutput = new SharedArrayBuffer(LAST_OUTPUT_BYTES);
    const limits = { ...this.#functionLimits, lastOutput, progress: new Int32Array(new SharedArrayBuffer(8)) };
    const workerData: SessionConfig = { ...this.#config, contracts, watchdog: limits };
    const thread = startSession(workerData);
    if (isBundled) this.#logger.info(BUNDLE_NOTICE);
    const send = (command: Command | Command[]): void => thread.postMessage(command);
    let nodes: Failover | undefined;
    const connect = (): Failover => (nodes ??= new Failover(workerData.addresses, this.#options, CALL_RETRY_MS, []));
    const { interceptors, blobs, stackTraces, guardGlobals } = this.#options;
    const guards = guardGlobals ? "strict" : guardGlobals === false ? "off" : "default";
    const shared = { slots: workerData.slots, stackTraces, logger: this.#logger, record: this.#record.bind(this) };
    const runner = new Runner({
      ...shared,
      tasks: this.#tasks,
      busyKeys: this.#busyKeys,
      interceptors,
      blobs,
      requestToken: async (token, signal) => {
        signal.throwIfAborted();
        return (await connect().call(WorkerService.method.createCompletionToken, { token }, { signal }))
          .completionToken;
      },
      send,
    });
    const code = { functions: this.#functions, buildId: buildId(this.#codeDigests), nodes: connect };
    const onReplay = this.#onReplay.bind(this);
    const host = new FunctionHost({ ...limits, ...shared, ...code, guards, onReplay, runner, post: send });
    const stop = (): void => {
      send({ type: "stop", graceMs });
      runner.announceShutdown();
      host.announceShutdown();
    };
    containUncaughtErrors();
    this.#running = true;
    if (signal) signal.addEventListener("abort", stop);
    else process.on("SIGTERM", stop).on("SIGINT", stop);
    try {
      await this.#serve(thread, runner, host);
    } finally {
      host.close();
      runner.close();
      nodes?.close();
      await thread.terminate();
      signal?.removeEventListener("abort", stop);
      process.off("SIGTERM", stop).off("SIGINT", stop);
      this.#running = false;
    }
    if (!signal && exitAfterMs !== Infinity && runner.running > 0) this.#exitIfStuck(runner, exitAfterMs);
  }

  /** Node.js cannot stop a handler, and its timers and sockets would keep the process alive. */
  #exitIfStuck(runner: Runner, delayMs: number): void {
    setTimeout(() => {
      if (runner.running === 0 || this.#running) return;
      this.#logger.warn(`exiting; handlers that ignored their cancellation: ${runner.running}`);
      process.exit();
    }, delayMs).unref();
  }

  async #readToken(id: number): Promise<TokenReply> {
    try {
      const { token } = this.#options;
      return { type: "token", id, token: checkToken(typeof token === "function" ? await token() : token) };
    } catch (error) {
      return { type: "token", id, error: describe(error) };
    }
  }

  async #serve(thread: SessionPort, runner: Runner, host: FunctionHost): Promise<void> {
    for await (const [event] of on(thread as Thread, "message") as AsyncIterable<[SessionEvent]>) {
      switch (event.type) {
        case "task":
          void runner.run(event.task);
          break;
        case "functions":
          host.receive(event.activations, event.responses);
          break;
        case "cancel":
          host.cancel(event.token, event.reason);
          runner.cancel(event.token, event.reason);
          break;
        case "token":
          void this.#readToken(event.id).then((reply) => thread.postMessage(reply));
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

  #onReplay(replay: FunctionReplayed): void {
    try {
      this.#options.onReplay?.(replay);
    } catch (error) {
      this.#logger.warn(`onReplay threw: ${messageOf(error)}`);
    }
  }

  #record(metric: Metric): void {
    try {
      this.#options.onMetric?.(metric);
    } catch (error) {
      this.#logger.warn(`onMetric threw: ${messageOf(error)}`);
    }
  }
}
