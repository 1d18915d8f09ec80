import { setTimeout as sleep } from "node:timers/promises";
import { create, type DescMessage, type Message, type MessageInitShape, type MessageShape } from "@bufbuild/protobuf";
import { backoffMs } from "./backoff.js";
import { Channel, type Method, TransportError, type UnaryOptions } from "./channel.js";
import { OrbitError } from "./errors.js";
import type { Call, Interceptor } from "./interceptor.js";
import type { CallOptions, ConnectionOptions } from "./options.js";
import { TokenSource } from "./token.js";

const REQUEST_TIMEOUT_MS = 15_000;
const OVERLOADED_PAUSE_MS = 1_000;
/** Codes with which a node refuses a request before it has any effect. */
export const REFUSED = new Set(["NO_LEADER", "OVERLOADED"]);
export const TRANSIENT = new Set([
  ...REFUSED,
  "OUTCOME_UNKNOWN",
  "INTERNAL",
  "STORAGE_ERROR",
  "UNAVAILABLE",
  "DEADLINE_EXCEEDED",
  "CANCELLED",
  "UNKNOWN",
]);

/** One attempt of a request. */
export type Send = (channel: Channel, request: Message, options: UnaryOptions) => Promise<Message>;

interface RequestPolicy {
  /** Defaults to a unary call. */
  send?: Send;
  /** Time for which the node may hold the request. */
  waitMs?: number;
  /** Defaults to true. Other requests are retried only if they had no effect. */
  idempotent?: boolean;
  /** A repeat states its age, so that the node does not start an expired execution again. */
  withAge?: boolean;
  /** Replaces the client's setting. */
  retryForMs?: number;
  /** Further headers. */
  metadata?: Record<string, string>;
}

/** Sends a client's requests through its interceptors, and retries transient errors on the next node. */
export class Failover {
  readonly #channels: Channel[];
  readonly #tokens: TokenSource;
  readonly #calls = new Set<AbortController>();
  #preferred = 0;
  #closed = false;

  constructor(
    addresses: string[],
    options: ConnectionOptions,
    private readonly retryForMs: number,
    private readonly interceptors: readonly Interceptor[],
  ) {
    this.#channels = addresses.map((address) => new Channel(address, options.tls));
    this.#tokens = new TokenSource(options);
  }

  async call<I extends DescMessage, O extends DescMessage>(
    method: Method<I, O>,
    request: MessageInitShape<I>,
    options: CallOptions,
    policy: RequestPolicy = {},
  ): Promise<MessageShape<O>> {
    const send = this.interceptors.reduceRight<(call: Call) => Promise<Message>>(
      (next, interceptor) => async (call) => (interceptor.call ? interceptor.call(call, next) : next(call)),
      (call) => this.#send(method, call, options.signal, policy),
    );
    const response = await send({
      method: `${method.parent.typeName}/${method.name}`,
      request: create<I>(method.input, request),
      metadata: { ...policy.metadata, ...(options.traceparent && { traceparent: options.traceparent }) },
    });
    return response as MessageShape<O>;
  }

  close(): void {
    this.#closed = true;
    for (const call of this.#calls) call.abort(new Error("the client is closed"));
    for (const channel of this.#channels) channel.close();
  }

  async #send(
    method: Method<DescMessage, DescMessage>,
    { request, metadata }: Call,
    callerSignal: AbortSignal | undefined,
    policy: RequestPolicy,
  ): Promise<Message> {
    const { waitMs = 0, send = (channel, ...rest) => channel.unary(method, ...rest) } = policy;
    if (this.#closed) throw new Error("the client is closed");
    const controller = new AbortController();
    const signal = callerSignal ? AbortSignal.any([callerSignal, controller.signal]) : controller.signal;
    const attempt = (channel: Channel, token?: string, ageMs?: number): Promise<Message> => {
      const age = policy.withAge && ageMs !== undefined && { "orbit-retry-age-ms": String(Math.round(ageMs)) };
      const timeoutMs = REQUEST_TIMEOUT_MS + waitMs;
      return send(channel, request, { signal, metadata: { ...metadata, ...age }, timeoutMs, token });
    };
    this.#calls.add(controller);
    try {
      return await this.#retry(attempt, signal, policy);
    } catch (error) {
      throw signal.aborted ? signal.reason : error;
    } finally {
      this.#calls.delete(controller);
    }
  }

  async #retry<T>(
    send: (channel: Channel, token?: string, ageMs?: number) => Promise<T>,
    signal: AbortSignal,
    { idempotent = true, retryForMs = this.retryForMs }: RequestPolicy,
  ): Promise<T> {
    let giveUpAt: number | undefined;
    // The first attempt that may have reached a node.
    let firstSentAt: number | undefined;
    let tokenRetried = false;
    let token = await this.#readToken(signal);
    for (let retries = 0; ; retries++) {
      const index = this.#preferred;
      const sentAt = performance.now();
      try {
        return await send(this.#channels[index]!, token, firstSentAt === undefined ? undefined : sentAt - firstSentAt);
      } catch (error) {
        if (signal.aborted || !(error instanceof OrbitError)) throw error;
        const fromNode = !(error instanceof TransportError);
        if (fromNode && error.code === "UNAUTHENTICATED" && !tokenRetried) {
          const rejected = token;
          token = await this.#readToken(signal);
          tokenRetried = true;
          if (token !== rejected) continue;
        }
        if (fromNode && !TRANSIENT.has(error.code)) throw error;
        this.#preferred = (index + 1) % this.#channels.length;
        const hadNoEffect = error instanceof TransportError ? error.notSent : REFUSED.has(error.code);
        if (!idempotent && !hadNoEffect) throw error;
        if (!hadNoEffect) firstSentAt ??= sentAt;
        giveUpAt ??= performance.now() + retryForMs;
        if (performance.now() >= giveUpAt) throw error;
        const pauseMs = backoffMs(retries) + (error.code === "OVERLOADED" ? OVERLOADED_PAUSE_MS : 0);
        await sleep(pauseMs, undefined, { signal });
        token = await this.#readToken(signal);
      }
    }
  }

  /** A token function that hangs must not prevent an abort. */
  #readToken(signal: AbortSignal): Promise<string | undefined> {
    return new Promise((resolve, reject) => {
      signal.throwIfAborted();
      const abort = (): void => reject(signal.reason as Error);
      signal.addEventListener("abort", abort);
      void this.#tokens
        .read()
        .then(resolve, reject)
        .finally(() => signal.removeEventListener("abort", abort));
    });
  }
}
