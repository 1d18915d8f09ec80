import { create, type MessageInitShape } from "@bufbuild/protobuf";
import {
  ResultSchema,
  TaskHeartbeatRequestSchema,
  type UpdateFunctionRequest,
  type WorkerMessage,
  WorkerMessageSchema,
} from "../gen/orbit/worker/v1/worker_pb.js";
import { type Outcome, sdkFailure } from "../outcome.js";

/** Upper bound for the tags, lengths and flags around one item. */
const FRAMING_BYTES = 64;
/** Fits the 16 KiB that nodes accept, at three bytes per UTF-16 unit. */
export const MAX_ERROR_CHARS = 5_400;

export interface Limits {
  messageBytes: number;
  payloadBytes: number;
}

/** Packs items, in order, into messages within a node's size limits. */
export class Batch {
  readonly messages: WorkerMessage[] = [];
  #freeBytes = 0;

  constructor(private readonly limits: Limits) {}

  slots(count: number): void {
    if (count > 0) this.#reserve(0).slots += count;
  }

  receipt(token: string): void {
    this.#reserve(token.length).receipts.push(token);
  }

  functionUpdate(bytes: number, update: UpdateFunctionRequest): void {
    this.#reserve(bytes).functionUpdates.push(update);
  }

  /** Returns false if the details were left out because they are too large. */
  taskHeartbeat(token: string, details?: Uint8Array): boolean {
    const fits = (details?.length ?? 0) <= this.#maxPayload(token.length);
    const heartbeat = create(TaskHeartbeatRequestSchema, { token, details: fits ? details : undefined });
    this.#reserve(token.length + (heartbeat.details?.length ?? 0)).taskHeartbeats.push(heartbeat);
    return fits;
  }

  result(token: string, outcome: Outcome, onTooLarge?: (message: string) => void): void {
    if ("deferred" in outcome) return this.#add(token.length, { result: { case: "defer", value: { token } } });
    if ("output" in outcome) {
      const { output } = outcome;
      const limit = this.#maxPayload(token.length);
      if (output.length > limit) {
        const advice = "set the option blobs, or return a reference instead";
        const message = `the output has ${output.length} bytes and the limit is ${limit}; ${advice}`;
        onTooLarge?.(message);
        return this.result(token, sdkFailure("OUTPUT_TOO_LARGE", message));
      }
      return this.#add(token.length + output.length, { result: { case: "complete", value: { token, output } } });
    }
    const errorCode = outcome.errorCode.slice(0, MAX_ERROR_CHARS);
    const errorMessage = outcome.errorMessage.slice(0, MAX_ERROR_CHARS);
    const textBytes = Buffer.byteLength(token + errorCode + errorMessage);
    const { details } = outcome;
    if (details && details.length > this.#maxPayload(textBytes)) {
      const message = `${errorMessage} (details dropped: ${details.length} bytes exceed the limit)`;
      return this.result(token, { ...outcome, errorMessage: message, details: undefined });
    }
    const retryAfterMs = outcome.retryAfterMs ? BigInt(outcome.retryAfterMs) : undefined;
    const value = { ...outcome, token, errorCode, errorMessage, retryAfterMs };
    this.#add(textBytes + (details?.length ?? 0), { result: { case: "fail", value } });
  }

  #add(bytes: number, result: MessageInitShape<typeof ResultSchema>): void {
    this.#reserve(bytes).results.push(create(ResultSchema, result));
  }

  #maxPayload(otherBytes: number): number {
    return Math.min(this.limits.payloadBytes, this.limits.messageBytes - otherBytes - FRAMING_BYTES);
  }

  #reserve(bytes: number): WorkerMessage {
    if (bytes + FRAMING_BYTES > this.#freeBytes) {
      this.messages.push(create(WorkerMessageSchema));
      this.#freeBytes = this.limits.messageBytes;
    }
    this.#freeBytes -= bytes + FRAMING_BYTES;
    return this.messages.at(-1)!;
  }
}
