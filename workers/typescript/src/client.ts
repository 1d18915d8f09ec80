import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { backoffMs } from "./backoff.js";
import { ExecutionError, OrbitError } from "./errors.js";
import { Failover } from "./failover.js";
import { OrbitService, PayloadService } from "./gen/orbit/api/v1/orbit_pb.js";
import { decode, encode } from "./json.js";
import { checkInteger, type ConnectionOptions, connectionOptions, MAX_TIMER_MS, parseAddresses } from "./options.js";
import { type Schema, validate } from "./schema.js";

const api = OrbitService.method;
const LONG_POLL_MS = 20_000;
const UNFINISHED = new Set(["RUNNING", "PAUSED", "CONTINUED"]);

export interface ClientOptions extends ConnectionOptions {
  /** Time for which a request is retried after its first transient error. Defaults to 30,000. */
  retryForMs?: number;
}

export interface CallOptions {
  /** Aborts the call, not the execution. */
  signal?: AbortSignal;
  /** W3C trace context of the caller. */
  traceparent?: string;
}

export interface StartOptions extends CallOptions {
  /** Defaults to a random UUID. */
  id?: string;
  /** Defaults to the latest version. */
  version?: string;
  /** 1 (highest) to 5. */
  priority?: number;
  fairnessKey?: string;
}

/** The document that `GET /v1/executions/{id}` returns. */
export interface ExecutionState {
  status: string;
  run: number;
  output?: unknown;
  error?: { code: string; message: string; details?: unknown };
  omitted?: string[];
  [field: string]: unknown;
}

/** Deploys workflows and starts executions. */
export class Client {
  readonly #nodes: Failover;

  constructor(addresses: string | readonly string[], options: ClientOptions = {}) {
    const retryForMs = checkInteger("retryForMs", options.retryForMs ?? 30_000, 0, MAX_TIMER_MS);
    this.#nodes = new Failover(parseAddresses(addresses), connectionOptions(options), retryForMs);
  }

  /** Registers the workflows of a YAML source and returns the node's warnings. */
  async deploy(source: string, options: CallOptions = {}): Promise<string[]> {
    const { workflows } = await this.#nodes.call(api.registerWorkflows, { source, format: "yaml" }, options);
    return workflows.flatMap((workflow) => workflow.warnings);
  }

  /** Starts an execution. Repeating the call with the same id and input returns the same execution. */
  async start(workflow: string, input: unknown = {}, options: StartOptions = {}): Promise<Execution> {
    const { id = randomUUID(), version, priority, fairnessKey } = options;
    if (priority !== undefined) checkInteger("priority", priority, 1, 5);
    const request = { workflow, version, priority, fairnessKey, executionId: id, input: encode(input) };
    await this.#nodes.call(api.startExecution, request, options);
    return this.execution(id);
  }

  /** A handle for an existing execution. */
  execution(id: string): Execution {
    return new Execution(id, this.#nodes);
  }

  /** Closes the connections and rejects pending calls. */
  close(): void {
    this.#nodes.close();
  }
}

/** A handle for one execution. */
export class Execution {
  readonly id: string;
  readonly #nodes: Failover;

  /** @internal */
  constructor(id: string, nodes: Failover) {
    this.id = id;
    this.#nodes = nodes;
  }

  /** Sends a signal. `dedupId` defaults to a random UUID, so the client's retries deliver it once. */
  async signal(name: string, payload: unknown = {}, options: CallOptions & { dedupId?: string } = {}): Promise<void> {
    const dedupId = options.dedupId ?? randomUUID();
    const request = { executionId: this.id, signal: name, payload: encode(payload), dedupId };
    await this.#nodes.call(api.signalExecution, request, options);
  }

  /** Evaluates a query, waiting up to `waitMs` for a non-null value. */
  async query<T>(name: string, schema?: Schema<T>, options: CallOptions & { waitMs?: number } = {}): Promise<T> {
    const waitMs = BigInt(checkInteger("waitMs", options.waitMs ?? 0, 0, 300_000));
    const request = { executionId: this.id, query: name, waitMs };
    const { value, omitted } = await this.#nodes.call(api.queryExecution, request, options);
    if (omitted.length > 0) throw new OrbitError("PAYLOAD_TOO_LARGE", `query ${name} must return less data`);
    return validate(schema, decode(value), name);
  }

  /** Requests cancellation. `force` skips the compensations. */
  async cancel(options: CallOptions & { reason?: string; force?: boolean } = {}): Promise<void> {
    const { reason, force } = options;
    await this.#nodes.call(api.cancelExecution, { executionId: this.id, reason, force }, options);
  }

  /** The state of the latest run. */
  async state(options: CallOptions = {}): Promise<ExecutionState> {
    const { state } = await this.#nodes.call(api.getExecution, { executionId: this.id }, options);
    return decode(state) as ExecutionState;
  }

  /** Waits for the output of the last run. Throws an ExecutionError if the execution does not complete. */
  async result<T>(schema?: Schema<T>, options: CallOptions = {}): Promise<T> {
    const state = await this.#wait(options);
    if (state.status !== "COMPLETED") throw new ExecutionError(this.id, state.status, state.error);
    const output = state.omitted?.includes("output") ? await this.#output(state.run, options) : state.output;
    return validate(schema, output ?? null, "output");
  }

  async #wait(options: CallOptions): Promise<ExecutionState> {
    const request = { executionId: this.id, timeoutMs: BigInt(LONG_POLL_MS) };
    for (;;) {
      const response = await this.#nodes.call(api.waitExecution, request, { ...options, waitMs: LONG_POLL_MS });
      const state = decode(response.state) as ExecutionState;
      if (!UNFINISHED.has(state.status)) return state;
      // A node that is shutting down responds immediately.
      await sleep(backoffMs(0));
    }
  }

  async #output(run: number, options: CallOptions): Promise<unknown> {
    try {
      const request = { executionId: this.id, run };
      return decode((await this.#nodes.call(PayloadService.method.getOutput, request, options)).payload);
    } catch (error) {
      if (!(error instanceof OrbitError && error.code === "METHOD_NOT_ALLOWED")) throw error;
      const route = `GET /v1/executions/${this.id}/output`;
      throw new OrbitError("PAYLOAD_TOO_LARGE", `this node is too old to send the output over gRPC; use ${route}`);
    }
  }
}
