import { randomUUID } from "node:crypto";
import { type Blobs, type Payloads, payloadsOf } from "./blobs/transfer.js";
import { changePage, changesRequest, FOLLOW_WAIT_MS } from "./changes.js";
import type { ChangeFilter, ChangeOptions, ChangePage } from "./changes.js";
import { TransportError } from "./channel.js";
import { type Failure, OrbitError } from "./errors.js";
import { Execution } from "./execution.js";
import { Failover, TRANSIENT } from "./failover.js";
import type { FunctionDefinition } from "./functions/definition.js";
import { DOCUMENT_SEPARATOR, sourceOf } from "./functions/document.js";
import { inspection } from "./functions/inspection.js";
import { isEquivalent } from "./functions/redeploy.js";
import { OrbitService, type StartExecutionRequest } from "./gen/orbit/api/v1/orbit_pb.js";
import type { Interceptor } from "./interceptor.js";
import { encode } from "./json.js";
import { encodeFilter, executionSummary } from "./listing.js";
import type { Count, ExecutionSummary, Filter, Page } from "./listing.js";
import { checkInteger, connectionOptions, isUnixTimeMs, MAX_TIMER_MS, parseAddresses } from "./options.js";
import type { CallOptions, ConnectionOptions } from "./options.js";
import { Schedule, type ScheduleState, scheduleState } from "./schedule.js";
import type { Schema } from "./schema.js";
import { createStub, type Stub } from "./stub.js";

const api = OrbitService.method;
/** The start is unconfirmed while it waits, so a longer wait is a request of its own. */
const FIRST_WAIT_MS = 2_000;

type StartRequest = Omit<StartExecutionRequest, "$typeName" | "$unknown"> & { executionId: string };

export interface ClientOptions extends ConnectionOptions {
  /** Time for which a request is retried after its first transient error. Defaults to 30,000. */
  retryForMs?: number;
  /** Wrap each request. The first is the outermost. */
  interceptors?: readonly Interceptor[];
  /** Keeps large and binary fields outside Orbit. */
  blobs?: Blobs;
}

export interface StartOptions extends CallOptions {
  /** Defaults to a random UUID. */
  id?: string;
  /** Defaults to the latest version. */
  version?: string;
  /** 1 (highest) to 5. */
  priority?: number;
  fairnessKey?: string;
  /** Delays the first step until this time. The execution exists at once. Nodes up to 0.7.0 ignore the delay. */
  startAt?: Date;
  /** Like `startAt`, with a delay from the node's current time. */
  startAfterMs?: number;
}

export interface SignalWithStartOptions extends CallOptions {
  id: string;
  /** Name of the workflow's signal. */
  signalName: string;
  payload?: unknown;
  /** Signals with the same id are delivered once. Defaults to a random UUID. */
  dedupId?: string;
  /** Defaults to the latest version. */
  version?: string;
  /** 1 (highest) to 5. Nodes up to 0.8.0 ignore it, and `fairnessKey`. */
  priority?: number;
  fairnessKey?: string;
}

export interface SignalByKeyOptions extends CallOptions {
  /** Signals with the same id, key and name are delivered once. Defaults to a random UUID. */
  dedupId?: string;
  /** Time for which the signal is kept if nothing waits for it. Defaults to 7 days. */
  ttlMs?: number;
}

/** A committed keyed signal. */
export interface KeyedSignal {
  /** `kept`, `delivering`, `delivered`, `expired` or `rejected`. */
  state: string;
  /** An earlier request had the same `dedupId`, possibly an attempt whose response was lost. */
  duplicate: boolean;
  /** The receiving execution, if there is one yet. */
  executionId?: string;
  expiresAt: Date;
}

/** The response to the result of a deferred task. */
export interface DeferredResult {
  /** The result was committed, by this request or an identical one. */
  accepted: boolean;
  /** `already used`, `too late`, or the code with which an invalid output has failed the attempt. */
  reason?: string;
}

export interface ListOptions extends CallOptions {
  /** Defaults to 50. The maximum is 1,000. */
  pageSize?: number;
  /** The `nextCursor` of an earlier page with the same filter. */
  cursor?: string;
}

/** Deploys workflows, and starts and finds executions. */
export class Client {
  /**
   * The whole gRPC API, on this client's connections, credentials and interceptors.
   * A call has no timeout but its `signal`. A write is retried only if it had no effect.
   *
   * @example
   * const { queues } = await client.stub.listQueues({});
   */
  readonly stub: Stub;
  readonly #nodes: Failover;
  readonly #payloads: Payloads;

  constructor(addresses: string | readonly string[], options: ClientOptions = {}) {
    const retryForMs = checkInteger("retryForMs", options.retryForMs ?? 30_000, 0, MAX_TIMER_MS);
    this.#payloads = payloadsOf(options.blobs);
    this.#nodes = new Failover(parseAddresses(addresses), connectionOptions(options), retryForMs, [
      ...(inspection.current ? [{ call: inspection.current.halt }] : []),
      ...(options.interceptors ?? []),
    ]);
    this.stub = createStub(this.#nodes);
  }

  /**
   * Registers the workflows of a YAML source, or a function and those that it calls. Returns the node's warnings.
   * A function keeps its registered document if the new one changes no contract, as with a new description.
   */
  async deploy(source: string | FunctionDefinition, options: CallOptions = {}): Promise<string[]> {
    const text = typeof source === "string" ? source : sourceOf([source]);
    try {
      return await this.#register(text, options);
    } catch (error) {
      if (typeof source === "string" || !isConflict(error)) throw error;
    }
    const warnings = [];
    for (const document of text.split(DOCUMENT_SEPARATOR))
      warnings.push(...(await this.#registerOrKeep(document, options)));
    return warnings;
  }

  /** Starts an execution. Repeating the call with the same id and input returns the same execution. */
  async start(workflow: string, input: unknown = {}, options: StartOptions = {}): Promise<Execution> {
    const request = await this.#startRequest(workflow, input, options);
    const { created, warning } = await this.#nodes.call(api.startExecution, request, options);
    warnOfStart(warning, options);
    return new Execution(request.executionId, this.#nodes, this.#payloads, created || options.id === undefined);
  }

  /**
   * `start` and then `Execution.result`, in one request if the execution is short.
   * Aborting `signal` does not cancel the execution, so pass an `id` to find it again.
   */
  async startAndWait<T>(
    workflow: string,
    input: unknown = {},
    options: StartOptions & { schema?: Schema<T> } = {},
  ): Promise<T> {
    const request = await this.#startRequest(workflow, input, options);
    const policy = { waitMs: FIRST_WAIT_MS, withAge: true };
    const { executionId, state, warning } = await this.#nodes
      .call(api.startExecution, { ...request, waitMs: BigInt(FIRST_WAIT_MS) }, options, policy)
      .catch((error: unknown) => {
        // A node refuses the whole request if the caller may not read.
        if (!(error instanceof OrbitError && error.code === "FORBIDDEN")) throw error;
        return this.#nodes.call(api.startExecution, request, options);
      })
      .catch((error: unknown) => {
        const isUncertain =
          error instanceof TransportError || (error instanceof OrbitError && TRANSIENT.has(error.code));
        throw isUncertain ? withNote(error, `execution ${request.executionId} may have started`) : error;
      });
    warnOfStart(warning, options);
    const execution = this.execution(executionId || request.executionId);
    return execution.resultFrom(state?.state, options.schema, options).catch((error: unknown) => {
      throw error instanceof OrbitError ? withNote(error, `execution ${execution.id} has started`) : error;
    });
  }

  async #startRequest(workflow: string, input: unknown, options: StartOptions): Promise<StartRequest> {
    const { id = randomUUID(), version, priority, fairnessKey } = options;
    if (priority !== undefined) checkInteger("priority", priority, 1, 5);
    if (isUnixTimeMs(options.startAfterMs)) {
      throw new RangeError(`startAfterMs is a delay, but ${options.startAfterMs} is a Unix time; use startAt`);
    }
    const delay = {
      startAtMs: milliseconds("startAt", options.startAt?.getTime()),
      startAfterMs: milliseconds("startAfterMs", options.startAfterMs),
    };
    const data = await this.#payloads.encode(input, options.signal);
    return { workflow, version, priority, fairnessKey, ...delay, executionId: id, input: data };
  }

  /** Sends a signal, and atomically starts the execution first if it does not exist. */
  async signalWithStart(workflow: string, input: unknown, options: SignalWithStartOptions): Promise<Execution> {
    const { id, signalName, payload = {}, dedupId = randomUUID(), version, priority, fairnessKey } = options;
    if (priority !== undefined) checkInteger("priority", priority, 1, 5);
    const startInput = await this.#payloads.encode(input === undefined ? {} : input, options.signal);
    const data = await this.#payloads.encode(payload, options.signal);
    const start = { workflow, version, priority, fairnessKey, input: startInput };
    const request = { executionId: id, signal: signalName, payload: data, dedupId, start };
    const { created } = await this.#nodes.call(api.signalExecution, request, options);
    return new Execution(id, this.#nodes, this.#payloads, created);
  }

  /** Sends a signal to the wait that has this correlation key. An early signal is kept until there is one. */
  async signalByKey(
    workflow: string,
    signal: string,
    key: string | number | bigint,
    payload: unknown = {},
    options: SignalByKeyOptions = {},
  ): Promise<KeyedSignal> {
    if (typeof key !== "string" && typeof key !== "bigint" && !Number.isSafeInteger(key)) {
      throw new TypeError("a key must be a string or an integer");
    }
    const [dedupId, ttlMs] = [options.dedupId ?? randomUUID(), milliseconds("ttlMs", options.ttlMs)];
    const data = await this.#payloads.encode(payload, options.signal);
    const request = { workflow, signal, key: String(key), payload: data, dedupId, ttlMs };
    const { state, duplicate, executionId, expiresAtMs } = await this.#nodes.call(api.signalByKey, request, options);
    return { state, duplicate, executionId, expiresAt: new Date(Number(expiresAtMs)) };
  }

  /** Completes the task of a completion token. Repeating the call is safe. An unknown token is NOT_FOUND. */
  async completeDeferred(token: string, output?: unknown, options: CallOptions = {}): Promise<DeferredResult> {
    const request = { token, output: await this.#payloads.encode(output, options.signal) };
    const { accepted, reason } = await this.#nodes.call(api.completeDeferred, request, options);
    return { accepted, reason };
  }

  /** Like `completeDeferred`, but fails the attempt. The failure's `retryAfterMs` is ignored. */
  async failDeferred(token: string, failure: Failure, options: CallOptions = {}): Promise<DeferredResult> {
    const { code: errorCode, message: errorMessage, retryable, unknown } = failure;
    const details = failure.details === undefined ? undefined : encode(failure.details);
    const request = { token, errorCode, errorMessage, retryable, unknown, details };
    const { accepted, reason } = await this.#nodes.call(api.failDeferred, request, options);
    return { accepted, reason };
  }

  /** Yields the matching executions, newest first. It fetches pages as needed. */
  async *listExecutions(filter: Filter = {}, options: ListOptions = {}): AsyncGenerator<ExecutionSummary, void> {
    let { cursor } = options;
    do {
      const page = await this.listPage(filter, { ...options, cursor });
      yield* page.executions;
      cursor = page.nextCursor;
    } while (cursor !== undefined);
  }

  /** One page of `listExecutions`. */
  async listPage(filter: Filter = {}, options: ListOptions = {}): Promise<Page> {
    const { fields, statuses } = encodeFilter(filter);
    const request = { ...fields, statuses, cursor: options.cursor, limit: options.pageSize };
    const { executions, nextCursor, warnings } = await this.#nodes.call(api.listExecutions, request, options);
    warnAboutFilter(warnings);
    // Nodes up to 0.7.0 ignore `statuses`.
    const matches = executions.filter(({ status }) => statuses.length === 0 || statuses.includes(status));
    return { executions: matches.map(executionSummary), nextCursor };
  }

  /** Counts the matching executions. */
  async countExecutions(filter: Filter = {}, options: CallOptions = {}): Promise<Count> {
    const { fields, statuses } = encodeFilter(filter);
    const request = { filter: fields, statuses };
    const { count, atLeast, warnings } = await this.#nodes.call(api.countExecutions, request, options);
    warnAboutFilter(warnings);
    return { count: Number(count), atLeast };
  }

  /** One page of the change feed. Throws an OrbitError with CURSOR_EXPIRED if changes after the cursor are gone. */
  async readChanges(filter: ChangeFilter = {}, options: ChangeOptions = {}): Promise<ChangePage> {
    const request = changesRequest(filter, options);
    return changePage(await this.#nodes.call(api.readChanges, request, options, { waitMs: options.waitMs }));
  }

  /** Yields the pages of `readChanges` without end, including empty ones, whose cursor has advanced too. */
  async *followChanges(
    filter: ChangeFilter = {},
    options: Omit<ChangeOptions, "waitMs"> = {},
  ): AsyncGenerator<ChangePage, void> {
    for (let { cursor } = options; ;) {
      const page = await this.readChanges(filter, { ...options, cursor, waitMs: FOLLOW_WAIT_MS });
      cursor = page.cursor;
      yield page;
    }
  }

  /** A handle for an existing execution. */
  execution(id: string): Execution {
    return new Execution(id, this.#nodes, this.#payloads);
  }

  /** A handle for a new or existing schedule. */
  schedule(id: string): Schedule {
    return new Schedule(id, this.#nodes, this.#payloads);
  }

  /** Yields schedules, ordered by id. It fetches pages as needed. */
  async *listSchedules(
    filter: { workflow?: string } = {},
    options: Omit<ListOptions, "cursor"> = {},
  ): AsyncGenerator<ScheduleState, void> {
    let cursor: string | undefined;
    do {
      const page = await this.#nodes.call(api.listSchedules, { ...filter, cursor, limit: options.pageSize }, options);
      yield* page.schedules.map(scheduleState);
      cursor = page.nextCursor;
    } while (cursor !== undefined);
  }

  /** Closes the connections and rejects pending calls. */
  close(): void {
    this.#nodes.close();
  }

  async #register(source: string, options: CallOptions): Promise<string[]> {
    const { workflows } = await this.#nodes.call(api.registerWorkflows, { source, format: "yaml" }, options);
    return workflows.flatMap((workflow) => workflow.warnings);
  }

  async #registerOrKeep(source: string, options: CallOptions): Promise<string[]> {
    try {
      return await this.#register(source, options);
    } catch (error) {
      if (!isConflict(error)) throw error;
      const document = JSON.parse(source) as { name: string; version: string };
      const { name, version } = document;
      const registered = await this.#nodes.call(api.getWorkflow, { name, version, source: true }, options);
      if (!isEquivalent(document, registered.document)) throw error;
      return [
        `${name} ${version} keeps its registered document; new descriptions and properties show in a new version`,
      ];
    }
  }
}

function milliseconds(name: string, value: number | undefined): bigint | undefined {
  if (value === undefined) return undefined;
  return BigInt(checkInteger(name, Math.max(0, Math.ceil(value)), 0, Number.MAX_SAFE_INTEGER));
}

function isConflict(error: unknown): boolean {
  return error instanceof OrbitError && error.code === "DEFINITION_CONFLICT";
}

function warnAboutFilter(warnings: string[]): void {
  for (const warning of warnings) process.emitWarning(`filter: ${warning}`, "OrbitWarning");
}

/** A generated id cannot have run before a restore, so the node's warning does not apply to it. */
function warnOfStart(warning: string | undefined, { id }: StartOptions): void {
  if (warning && id !== undefined) process.emitWarning(warning, "OrbitWarning");
}

/** Appends to the message of an error. Node.js prints the copy of the message that is in the stack. */
function withNote(error: OrbitError, note: string): OrbitError {
  const message = `${error.message}; ${note}`;
  error.stack = error.stack?.replace(error.message, () => message);
  error.message = message;
  return error;
}
