// Sends a signal and waits for its reply.
import { setTimeout as sleep } from "node:timers/promises";
import type { MessageInitShape } from "@bufbuild/protobuf";
import { backoffMs } from "./backoff.js";
import { OrbitError } from "./errors.js";
import type { Failover } from "./failover.js";
import { OrbitService, type SignalExecutionRequestSchema } from "./gen/orbit/api/v1/orbit_pb.js";
import { type CallOptions, checkInteger, MAX_TIMER_MS } from "./options.js";

const api = OrbitService.method;
const POLL_MS = 20_000;

type Signal = MessageInitShape<typeof SignalExecutionRequestSchema> & { dedupId: string };

export interface ReplyOptions extends CallOptions {
  /** Starts the execution first if it does not exist. */
  start?: { workflow: string; input?: unknown; version?: string; priority?: number; fairnessKey?: string };
  /** Signals with the same id are delivered once, and get the same reply. Defaults to a random UUID. */
  dedupId?: string;
  /** Limits the time for sending and waiting. By default there is no limit. */
  timeoutMs?: number;
}

/** The work that could reply to a signal has ended. */
export class SignalUnansweredError extends Error {
  override readonly name = "SignalUnansweredError";

  constructor(
    reason?: string,
    /** The code of that work's failure, if it failed. */
    readonly errorCode?: string,
  ) {
    super(reason);
  }
}

/** No reply came in time. The signal may still take effect, so repeat the call only with this `dedupId`. */
export class ReplyTimeoutError extends Error {
  override readonly name = "ReplyTimeoutError";

  constructor(readonly dedupId: string) {
    super(`the signal has no reply yet; repeat the call with the dedupId ${dedupId}`);
  }
}

/** @internal */
export async function sendAndWait(nodes: Failover, request: Signal, options: ReplyOptions): Promise<Uint8Array> {
  if (options.timeoutMs === undefined) return exchange(nodes, request, options);
  const timeoutMs = checkInteger("timeoutMs", options.timeoutMs, 0, MAX_TIMER_MS);
  const timeout = new AbortController();
  const timer = setTimeout(() => timeout.abort(new ReplyTimeoutError(request.dedupId)), timeoutMs);
  try {
    const signal = options.signal ? AbortSignal.any([options.signal, timeout.signal]) : timeout.signal;
    return await exchange(nodes, request, { ...options, signal });
  } finally {
    clearTimeout(timer);
  }
}

async function exchange(nodes: Failover, request: Signal, options: CallOptions): Promise<Uint8Array> {
  const { executionId, dedupId } = request;
  let { run, seq } = await nodes.call(api.signalExecution, request, options);
  try {
    for (;;) {
      const wait = { executionId, run, seq, dedupId, waitMs: BigInt(POLL_MS) };
      const response = await nodes.call(api.waitReply, wait, options, { waitMs: POLL_MS });
      if (response.status === "replied") return response.reply ?? new Uint8Array();
      if (response.status === "unanswered") {
        const reason = [response.reason, response.errorMessage].filter(Boolean).join(": ");
        throw new SignalUnansweredError(reason, response.errorCode);
      }
      ({ run, seq } = response);
      // A node that is shutting down responds immediately.
      await sleep(backoffMs(0));
    }
  } catch (error) {
    if (error instanceof OrbitError) error.message += `; the signal was sent with the dedup id ${dedupId}`;
    throw error;
  }
}
