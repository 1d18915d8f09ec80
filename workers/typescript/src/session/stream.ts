import type { MessageInitShape } from "@bufbuild/protobuf";
import type { ClientDuplexStream, Metadata, StatusObject } from "@grpc/grpc-js";
import { Channel, codeOf } from "../channel.js";
import {
  type NodeMessage,
  type RegisterResponse,
  type WorkerMessageSchema,
  WorkerService,
} from "../gen/orbit/worker/v1/worker_pb.js";
import type { TlsOptions } from "../options.js";
import type { Limits } from "./batch.js";

const WELCOME_TIMEOUT_MS = 10_000;

type Outgoing = MessageInitShape<typeof WorkerMessageSchema>;

export interface StreamListener {
  tokens(): string[];
  onMessage(stream: Stream, message: NodeMessage): void;
  onEnd(stream: Stream, code: string, message: string): void;
}

/** One Work call on its own connection. It sends the session heartbeats and detects a silent node. */
export class Stream {
  readonly limits: Limits = { messageBytes: 4 << 20, payloadBytes: 2 << 20 };
  readonly openedAt = performance.now();
  /** Slots offered on this stream that the node has not used. */
  offered = 0;
  /** Receipts that are yet to be sent. */
  readonly receipts: string[] = [];
  draining = false;

  readonly #channel: Channel;
  readonly #call: ClientDuplexStream<Outgoing, NodeMessage>;
  #timer: NodeJS.Timeout;
  #answersHeartbeats = false;
  #unanswered = 0;
  #closed = false;

  constructor(
    readonly address: string,
    tls: TlsOptions | undefined,
    readonly token: string | undefined,
    private readonly listener: StreamListener,
  ) {
    this.#channel = new Channel(address, tls);
    this.#call = this.#channel.stream(WorkerService.method.work, token);
    this.#timer = setTimeout(() => this.#end("UNAVAILABLE", "no response to the hello"), WELCOME_TIMEOUT_MS);
    this.#call.on("metadata", (headers: Metadata) => {
      this.#answersHeartbeats = headers.get("orbit-max-message-bytes").length > 0;
      this.#setLimits(headers.get("orbit-max-message-bytes")[0], headers.get("orbit-max-payload-bytes")[0]);
    });
    this.#call.on("data", (message: NodeMessage) => {
      if (this.#closed) return;
      this.#unanswered = 0;
      if (message.welcome) {
        this.#setLimits(message.welcome.maxMessageBytes, message.welcome.maxPayloadBytes);
        this.#startHeartbeats(message.welcome);
      }
      listener.onMessage(this, message);
    });
    // The status event follows every error event.
    this.#call.on("error", () => {});
    this.#call.on("status", (status: StatusObject) => {
      // Messages that arrived before the status may still be buffered.
      setImmediate(() => this.#end(codeOf(status) ?? "UNAVAILABLE", this.#channel.describe(status)));
    });
  }

  send(message: Outgoing): void {
    this.#call.write(message);
  }

  /** Closes the connection. The listener gets no further calls. */
  close(): void {
    this.#closed = true;
    clearTimeout(this.#timer);
    this.#call.cancel();
    this.#channel.close();
  }

  /** Limits come in the headers and then in the welcome. An older node omits them or leaves them at 0. */
  #setLimits(message: unknown, payload: unknown): void {
    const [messageBytes, payloadBytes] = [Number(message), Number(payload)];
    if (messageBytes > 0) this.limits.messageBytes = messageBytes;
    if (payloadBytes > 0) this.limits.payloadBytes = payloadBytes;
  }

  #startHeartbeats(welcome: RegisterResponse): void {
    const intervalMs = Math.max(10, Number(welcome.heartbeatIntervalMs));
    // Counting heartbeats instead of time keeps a pause of this process from looking like a silent node.
    const maxUnanswered = Math.max(1, Number(welcome.sessionTimeoutMs) / 2 / intervalMs);
    clearTimeout(this.#timer);
    this.#timer = setInterval(() => {
      const silent = this.#answersHeartbeats && this.#unanswered++ >= maxUnanswered;
      if (silent) this.#end("UNAVAILABLE", "no response to heartbeats");
      else this.send({ heartbeat: { tokens: this.listener.tokens() } });
    }, intervalMs);
  }

  #end(code: string, message: string): void {
    if (this.#closed) return;
    this.close();
    this.listener.onEnd(this, code, message);
  }
}
