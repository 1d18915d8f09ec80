import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { backoffMs } from "./backoff.js";
import type { Payloads } from "./blobs/transfer.js";
import { ExecutionError, OrbitError } from "./errors.js";
import type { Failover } from "./failover.js";
import type { Fixed } from "./functions/context.js";
import type { SignalRef } from "./functions/definition.js";
import { stepId } from "./functions/names.js";
import { type GetHistoryResponse, OrbitService, PayloadService } from "./gen/orbit/api/v1/orbit_pb.js";
import { decode } from "./json.js";
import { runSummary, type RunSummary } from "./listing.js";
import { type CallOptions, checkInteger } from "./options.js";
import { type ReplyOptions, sendAndWait } from "./reply.js";
import { type Schema, validate } from "./schema.js";
import { follow, type StreamOptions, type Update } from "./updates.js";

const api = OrbitService.method;
const LONG_POLL_MS = 20_000;
const UNFINISHED = new Set(["RUNNING", "PAUSED", "CONTINUED"]);

/** The document that `GET /v1/executions/{id}` returns. */
export interface ExecutionState {
  status: string;
  run: number;
  output?: unknown;
  error?: { code: string; message: string; details?: unknown };
  omitted?: string[];
  [field: string]: unknown;
}

/** An event of a run's history, with the fields of its type. */
export interface HistoryEvent {
  seq: number;
  timestamp_ms: number;
  type: string;
  [field: string]: unknown;
}

export interface HistoryOptions extends CallOptions {
  /** Defaults to the latest run. */
  run?: number;
  /** Sequence number of the first event. Defaults to 1. */
  from?: number;
  pageSize?: number;
}

export interface RedriveOptions extends CallOptions {
  /** Unit keys, such as `ship[3]`. Defaults to all eligible units. */
  steps?: readonly string[];
  /** `retry`, the default, runs the units again. `resolve` makes them succeed with `output`. */
  action?: "retry" | "resolve" | "fail";
  output?: unknown;
  /** Replaces the workflow's input. Nodes up to 0.8.0 ignore it, and the next two options. */
  input?: unknown;
  /** Lets `input` change the compensation of work that began with the old input. */
  changeCompensations?: boolean;
  /** First ends the running attempts of `steps`, with an unknown outcome. */
  endAttempt?: boolean;
}

/** A handle for one execution. */
export class Execution {
  readonly id: string;
  /**
   * True if the call that returned this handle started the execution.
   * If you chose the id and a response was lost, the client's retry finds the execution and reports false.
   */
  readonly created: boolean;
  readonly #nodes: Failover;
  readonly #payloads: Payloads;

  /** @internal */
  constructor(id: string, nodes: Failover, payloads: Payloads, created = false) {
    this.created = created;
    this.id = id;
    this.#nodes = nodes;
    this.#payloads = payloads;
  }

  /** Sends a signal. `dedupId` defaults to a random UUID, so the client's retries deliver it once. */
  async signal(name: string, payload: unknown = {}, options: CallOptions & { dedupId?: string } = {}): Promise<void> {
    const dedupId = options.dedupId ?? randomUUID();
    const data = await this.#payloads.encode(payload, options.signal);
    const request = { executionId: this.id, signal: name, payload: data, dedupId };
    await this.#nodes.call(api.signalExecution, request, options);
  }

  /**
   * Sends a signal and returns its reply.
   * Throws a SignalUnansweredError if no reply can follow, and a ReplyTimeoutError after `timeoutMs`.
   */
  async signalAndWait<T = unknown, R = unknown>(
    signal: SignalRef<T, R> | string,
    payload?: Fixed<T>,
    options: ReplyOptions = {},
  ): Promise<R> {
    const [name, schema] = typeof signal === "string" ? [signal] : [signal.name, signal.reply];
    if (options.start?.priority !== undefined) checkInteger("priority", options.start.priority, 1, 5);
    const encode = (value: unknown = {}): Promise<Uint8Array> => this.#payloads.encode(value, options.signal);
    const start = options.start && { ...options.start, input: await encode(options.start.input) };
    const dedupId = options.dedupId ?? randomUUID();
    const request = { executionId: this.id, signal: name, payload: await encode(payload), dedupId, start };
    const reply = decode(await sendAndWait(this.#nodes, request, options));
    return validate(schema, await this.#payloads.load(reply, "reply", options.signal), "reply");
  }

  /** Evaluates a query, waiting up to `waitMs` for a non-null value. */
  async query<T>(name: string, schema?: Schema<T>, options: CallOptions & { waitMs?: number } = {}): Promise<T> {
    const waitMs = BigInt(checkInteger("waitMs", options.waitMs ?? 0, 0, 300_000));
    const request = { executionId: this.id, query: name && stepId(name), waitMs };
    const { value, omitted } = await this.#nodes.call(api.queryExecution, request, options, { waitMs: options.waitMs });
    if (omitted.length > 0) throw new OrbitError("PAYLOAD_TOO_LARGE", `query ${name} must return less data`);
    return validate(schema, await this.#payloads.load(decode(value), name, options.signal), name);
  }

  /** Requests cancellation. `force` skips the compensations. */
  async cancel(options: CallOptions & { reason?: string; force?: boolean } = {}): Promise<void> {
    const { reason, force } = options;
    await this.#nodes.call(api.cancelExecution, { executionId: this.id, reason, force }, options);
  }

  /** Stops the workflow from advancing. Signals and task results are still recorded. */
  async pause(options: CallOptions = {}): Promise<void> {
    await this.#nodes.call(api.pauseExecution, { executionId: this.id }, options);
  }

  /** Continues a paused execution. */
  async resume(options: CallOptions = {}): Promise<void> {
    await this.#nodes.call(api.resumeExecution, { executionId: this.id }, options);
  }

  /**
   * Continues a failed execution, or acts on the suspended units of a running one.
   * A redrive is not idempotent, so an unknown outcome throws. Check the state before you repeat it.
   * It emits the node's warnings, such as one about finished work that runs again, as an `OrbitWarning`.
   */
  async redrive(options: RedriveOptions = {}): Promise<void> {
    const { steps, action, changeCompensations, endAttempt } = options;
    if (steps?.length === 0) throw new TypeError("steps is empty; omit it to redrive all eligible units");
    const output =
      options.output === undefined ? undefined : await this.#payloads.encode(options.output, options.signal);
    const input = options.input === undefined ? undefined : await this.#payloads.encode(options.input, options.signal);
    const correction = { input, changeCompensations, endAttempt };
    const request = { executionId: this.id, steps: [steps ?? []].flat(), action, output, ...correction };
    const { state } = await this.#nodes.call(api.redriveExecution, request, options, { idempotent: false });
    const { warnings = [] } = (decode(state) ?? {}) as { warnings?: string[] };
    for (const warning of warnings) process.emitWarning(`redrive of ${this.id}: ${warning}`, "OrbitWarning");
  }

  /** Deletes a finished execution. An unknown outcome is not retried, because the id may have been reused. */
  async delete(options: CallOptions = {}): Promise<void> {
    await this.#nodes.call(api.deleteExecution, { executionId: this.id }, options, { idempotent: false });
  }

  /** Yields the events of one run, up to the present. It fetches pages as needed. */
  async *history(options: HistoryOptions = {}): AsyncGenerator<HistoryEvent, void> {
    let { run } = options;
    let from: bigint | undefined = BigInt(options.from ?? 1);
    while (from !== undefined) {
      const request = { executionId: this.id, run, from, limit: options.pageSize };
      const page: GetHistoryResponse = await this.#nodes.call(api.getHistory, request, options);
      for (const event of page.events) yield decode(event) as HistoryEvent;
      [run, from] = [page.run, page.next];
    }
  }

  /**
   * Yields events and heartbeat details until the execution ends. Leave the loop or abort `signal` to cancel it.
   * After a broken connection it resumes on any node, and no event is lost or repeated.
   */
  stream(options: StreamOptions = {}): AsyncGenerator<Update, void> {
    return follow(this.#nodes, this.id, options);
  }

  /** Yields the runs, oldest first. */
  async *runs(options: CallOptions = {}): AsyncGenerator<RunSummary, void> {
    let from: number | undefined;
    do {
      const page = await this.#nodes.call(api.listRuns, { executionId: this.id, from }, options);
      yield* page.runs.map(runSummary);
      from = page.next;
    } while (from !== undefined);
  }

  /** Yields the key and state of each unit whose key starts with `prefix`, including those that `state` omits. */
  async *units(
    options: CallOptions & { prefix?: string; run?: number } = {},
  ): AsyncGenerator<[string, Record<string, unknown>], void> {
    // All pages must come from one run.
    const request = {
      executionId: this.id,
      prefix: options.prefix,
      run: options.run ?? (await this.state(options)).run,
    };
    let cursor: string | undefined;
    do {
      const page = await this.#nodes.call(api.listUnits, { ...request, cursor }, options);
      yield* Object.entries(decode(page.units) as Record<string, Record<string, unknown>>);
      cursor = page.nextCursor;
    } while (cursor !== undefined);
  }

  /** The state of the latest run. */
  async state(options: CallOptions = {}): Promise<ExecutionState> {
    const { state } = await this.#nodes.call(api.getExecution, { executionId: this.id }, options);
    return decode(state) as ExecutionState;
  }

  /** Waits for the output of the last run. Throws an ExecutionError if the execution does not complete. */
  async result<T>(schema?: Schema<T>, options: CallOptions = {}): Promise<T> {
    return this.resultFrom(undefined, schema, options);
  }

  /** @internal Like `result`, but does not wait if `known` is a final state. */
  async resultFrom<T>(known: Uint8Array | undefined, schema: Schema<T> | undefined, options: CallOptions): Promise<T> {
    let state = known && (decode(known) as ExecutionState);
    if (!state || UNFINISHED.has(state.status)) state = await this.#wait(options);
    if (state.status !== "COMPLETED") throw new ExecutionError(this.id, state.status, state.error);
    const output = state.omitted?.includes("output") ? await this.#output(state.run, options) : state.output;
    return validate(schema, await this.#payloads.load(output ?? null, "output", options.signal), "output");
  }

  async #wait(options: CallOptions): Promise<ExecutionState> {
    const request = { executionId: this.id, timeoutMs: BigInt(LONG_POLL_MS) };
    for (;;) {
      const response = await this.#nodes.call(api.waitExecution, request, options, { waitMs: LONG_POLL_MS });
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
