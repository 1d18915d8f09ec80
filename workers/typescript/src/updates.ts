// Follows an execution, and resumes after a broken connection.
import { setTimeout as sleep } from "node:timers/promises";
import { backoffMs } from "./backoff.js";
import { type ServerStream, TransportError } from "./channel.js";
import { OrbitError } from "./errors.js";
import type { HistoryEvent } from "./execution.js";
import { type Failover, type Send, TRANSIENT } from "./failover.js";
import { type ExecutionUpdate, OrbitService } from "./gen/orbit/api/v1/orbit_pb.js";
import { decode } from "./json.js";
import type { CallOptions } from "./options.js";

/** Three missed keepalives. A proxy can answer HTTP/2 pings although the node behind it is gone. */
const SILENCE_MS = 45_000;
const method = OrbitService.method.streamExecution;

export interface StreamOptions extends CallOptions {
  /** The run to begin with. Defaults to the latest. */
  run?: number;
  /** Sequence number of the first event. Defaults to 1. */
  from?: number;
  /** Leaves inputs, outputs and other payloads out of the events. */
  omitPayloads?: boolean;
}

/** `seq` is the number of this event, or else of the last one. Heartbeat details can repeat after a reconnect. */
export type Update = { run: number; seq: number } & (
  | { kind: "event"; event: HistoryEvent }
  | { kind: "heartbeat"; unit: string; details: unknown }
  | { kind: "end"; status: string }
);

/** @internal */
export async function* follow(
  nodes: Failover,
  executionId: string,
  options: StreamOptions,
): AsyncGenerator<Update, void> {
  const { run, omitPayloads, signal } = options;
  const request = { executionId, run, from: BigInt(options.from ?? 1), omitPayloads };
  let stream: ServerStream | undefined;
  // An attempt includes the first message, so that a node that cannot serve the stream causes a failover.
  const send: Send = (channel, message, attempt) => {
    stream?.cancel();
    stream = channel.serverStream(method, message, { ...attempt, signal });
    return stream.next(attempt.timeoutMs);
  };
  for (let retries = 0; ; retries++) {
    try {
      let message: ExecutionUpdate | undefined = await nodes.call(method, request, options, { send });
      while (message) {
        const update = toUpdate(message);
        if (update) yield update;
        if (message.kind === "end") return;
        [request.run, request.from] = [message.run, message.seq + 1n];
        message = (await stream?.next(SILENCE_MS).catch(ignoreResumable)) as ExecutionUpdate | undefined;
        signal?.throwIfAborted();
        if (message) retries = 0;
      }
    } finally {
      stream?.cancel();
    }
    await sleep(backoffMs(retries), undefined, { signal }).catch(() => signal?.throwIfAborted());
  }
}

function ignoreResumable(error: unknown): void {
  if (error instanceof TransportError) return;
  // The next request reads the token again, which may have been rotated.
  if (!(error instanceof OrbitError && (TRANSIENT.has(error.code) || error.code === "UNAUTHENTICATED"))) throw error;
}

function toUpdate({ kind, run, seq, event, unit = "", details, status = "" }: ExecutionUpdate): Update | undefined {
  const position = { run, seq: Number(seq) };
  if (kind === "event") return { kind, ...position, event: (event && decode(event)) as HistoryEvent };
  if (kind === "heartbeat") return { kind, ...position, unit, details: details && decode(details) };
  return kind === "end" ? { kind, ...position, status } : undefined;
}
