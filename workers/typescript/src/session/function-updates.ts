import { backoffMs } from "../backoff.js";
import { entryBytes, parentOf } from "../functions/protocol.js";
import type { ActivationTask, Entry, StepRecord, UpdateRequest, UpdateResponse } from "../functions/protocol.js";
import type * as pb from "../gen/orbit/worker/v1/worker_pb.js";
import { textOf } from "../json.js";
import type { Batch, Limits } from "./batch.js";
import { type HeldTasks, RETRYABLE_ACKS } from "./held-tasks.js";
import type { Emit } from "./messages.js";

/** Room in a message for everything but the payload of one entry. */
const OVERHEAD_BYTES = 32 << 10;
const MAX_ID = 2 ** 31 - 1;

interface PendingUpdate {
  request: UpdateRequest;
  retries: number;
  timer?: NodeJS.Timeout;
}

/** Carries the updates of functions across streams. The application's thread gets one response for each. */
export class FunctionUpdates {
  readonly #pending = new Map<number, PendingUpdate>();
  readonly #due = new Set<PendingUpdate>();
  readonly #arrivals: ActivationTask[] = [];
  #lastId = 0;

  constructor(
    private readonly held: HeldTasks,
    private readonly emit: Emit,
    private readonly requestFlush: () => void,
  ) {}

  /** Holds an activation. The next `receive` passes it on. */
  activate(task: pb.Task, { messageBytes, payloadBytes }: Limits): void {
    const id = (this.#lastId = (this.#lastId % MAX_ID) + 1);
    this.held.hold(task, 1, id);
    this.#arrivals.push({
      id,
      token: task.token,
      contract: `${task.taskName}@${task.contractVersion}`,
      executionId: task.executionId,
      run: task.run,
      path: parentOf(task.stepId),
      input: textOf(task.input),
      seed: task.idempotencyKey,
      attempt: task.attempt,
      isRedelivered: task.redelivery,
      hasJournal: task.redelivery || task.attempt > 1 || !task.stepId.endsWith(".@1"),
      maxPayloadBytes: Math.min(payloadBytes, Math.max(messageBytes >> 1, messageBytes - OVERHEAD_BYTES)),
    });
  }

  send(request: UpdateRequest): void {
    const update = { request, retries: 0 };
    this.#pending.set(request.id, update);
    this.#markDue(update);
  }

  /** Passes on the activations and responses of one message, as one event. */
  receive(messages: pb.UpdateFunctionResponse[]): void {
    const responses = messages.flatMap((message) => this.#onResponse(message) ?? []);
    const activations = this.#arrivals.splice(0);
    if (activations.length + responses.length > 0) this.emit({ type: "functions", activations, responses });
  }

  resendAll(): void {
    for (const update of this.#pending.values()) this.#markDue(update);
  }

  drainInto(batch: Batch): void {
    for (const { request } of this.#due) {
      let bytes = request.token.length + (request.journalAfter?.length ?? 0) + (request.buildId?.length ?? 0);
      for (const entry of request.entries) bytes += entryBytes(entry);
      for (const key of request.only ?? []) bytes += key.length + 4;
      batch.functionUpdate(bytes, encodeRequest(request));
    }
    this.#due.clear();
  }

  #onResponse(message: pb.UpdateFunctionResponse): UpdateResponse | undefined {
    const { applied, ended, hasReadySteps, journalAfter, isSampled, errorCode } = message;
    const update = this.#pending.get(Number(message.requestId));
    if (!update) return undefined;
    if (errorCode && RETRYABLE_ACKS.has(errorCode)) {
      update.timer = setTimeout(() => this.#markDue(update), backoffMs(update.retries++));
      return undefined;
    }
    const { id, token, entries } = update.request;
    this.#pending.delete(id);
    for (const entry of entries.slice(0, applied)) if (entry.token) this.held.release(entry.token);
    if (ended) this.held.release(token);
    const tasks = message.tasks.map((task) => {
      this.held.hold(task, 0);
      // Posting a view would copy the whole message that it points into.
      const lastHeartbeatDetails = task.lastHeartbeatDetails && new Uint8Array(task.lastHeartbeatDetails);
      return { ...task, input: undefined, lastHeartbeatDetails };
    });
    const error = errorCode && `the node refused an update: ${errorCode}: ${message.errorMessage}`;
    const [steps, cursor] = [message.steps.map(decodeStep), Number(message.cursor)];
    return { id, applied, ended, steps, cursor, tasks, hasReadySteps, journalAfter, isSampled, error };
  }

  #markDue(update: PendingUpdate): void {
    clearTimeout(update.timer);
    this.#due.add(update);
    this.requestFlush();
  }
}

// These are complete messages, because `create` would walk the schema for each.
function encodeRequest(request: UpdateRequest): pb.UpdateFunctionRequest {
  return {
    $typeName: "orbit.worker.v1.UpdateFunctionRequest",
    token: request.token,
    requestId: BigInt(request.id),
    entries: request.entries.map(encodeEntry),
    hasMoreEntries: request.hasMoreEntries ?? false,
    cursor: BigInt(request.cursor),
    freeSlots: request.freeSlots,
    only: request.only ?? [],
    waitMs: BigInt(request.waitMs),
    journalAfter: request.journalAfter,
    buildId: request.buildId ?? "",
  };
}

function encodeEntry(entry: Entry): pb.FunctionEntry {
  const { action, step = "", token = "", errorCode = "", errorMessage = "", cause = "" } = entry;
  const spec = entry.spec === undefined ? undefined : Buffer.from(entry.spec);
  const payload = entry.payload === undefined ? undefined : Buffer.from(entry.payload);
  return {
    $typeName: "orbit.worker.v1.FunctionEntry",
    action,
    step,
    spec,
    payload,
    token,
    errorCode,
    errorMessage,
    cause,
    seen: entry.seen === undefined ? undefined : BigInt(entry.seen),
    label: entry.label,
  };
}

function decodeStep(message: pb.FunctionStep): StepRecord {
  const { step, spec, payload, errorCode, errorMessage, unknown, isRevocable } = message;
  return {
    step,
    spec: spec && textOf(spec),
    seq: Number(message.seq),
    finishedAtMs: Number(message.finishedAtMs),
    payload: payload && textOf(payload),
    error: errorCode === undefined ? undefined : { code: errorCode, message: errorMessage, unknown },
    isRevocable,
  };
}
