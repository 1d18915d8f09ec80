import { setTimeout as sleep } from "node:timers/promises";
import type { DescMessage, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import { backoffMs } from "./backoff.js";
import { Channel, type Method } from "./channel.js";
import { OrbitError } from "./errors.js";
import type { ConnectionOptions } from "./options.js";

const REQUEST_TIMEOUT_MS = 15_000;
const OVERLOADED_PAUSE_MS = 1_000;
const TRANSIENT = new Set([
  "NO_LEADER",
  "OVERLOADED",
  "OUTCOME_UNKNOWN",
  "INTERNAL",
  "STORAGE_ERROR",
  "UNAVAILABLE",
  "DEADLINE_EXCEEDED",
  "CANCELLED",
  "UNKNOWN",
]);

/** Sends idempotent requests, and retries transient errors on the next node. */
export class Failover {
  readonly #channels: Channel[];
  readonly #retryForMs: number;
  readonly #calls = new Set<AbortController>();
  #preferred = 0;
  #closed = false;

  constructor(addresses: string[], options: ConnectionOptions, retryForMs: number) {
    this.#channels = addresses.map((address) => new Channel(address, options));
    this.#retryForMs = retryForMs;
  }

  /** `waitMs` is the time for which the node may hold the request. */
  async call<I extends DescMessage, O extends DescMessage>(
    method: Method<I, O>,
    request: MessageInitShape<I>,
    options: { signal?: AbortSignal; traceparent?: string; waitMs?: number },
  ): Promise<MessageShape<O>> {
    if (this.#closed) throw new Error("the client is closed");
    const controller = new AbortController();
    const signal = options.signal ? AbortSignal.any([options.signal, controller.signal]) : controller.signal;
    const unary = { signal, traceparent: options.traceparent, timeoutMs: REQUEST_TIMEOUT_MS + (options.waitMs ?? 0) };
    this.#calls.add(controller);
    try {
      return await this.#retry((channel) => channel.unary(method, request, unary), signal);
    } catch (error) {
      throw signal.aborted ? signal.reason : error;
    } finally {
      this.#calls.delete(controller);
    }
  }

  close(): void {
    this.#closed = true;
    for (const call of this.#calls) call.abort(new Error("the client is closed"));
    for (const channel of this.#channels) channel.close();
  }

  async #retry<T>(send: (channel: Channel) => Promise<T>, signal: AbortSignal): Promise<T> {
    let giveUpAt: number | undefined;
    for (let retries = 0; ; retries++) {
      const index = this.#preferred;
      try {
        return await send(this.#channels[index]!);
      } catch (error) {
        if (signal.aborted || !(error instanceof OrbitError && TRANSIENT.has(error.code))) throw error;
        this.#preferred = (index + 1) % this.#channels.length;
        giveUpAt ??= performance.now() + this.#retryForMs;
        if (performance.now() >= giveUpAt) throw error;
        const pauseMs = backoffMs(retries) + (error.code === "OVERLOADED" ? OVERLOADED_PAUSE_MS : 0);
        await sleep(pauseMs, undefined, { signal });
      }
    }
  }
}
