import { isIP } from "node:net";
import { checkServerIdentity } from "node:tls";
import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import type { DescMessage, DescMethod, Message, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import * as grpc from "@grpc/grpc-js";
import { OrbitError } from "./errors.js";
import { hostOf, type TlsOptions } from "./options.js";
import { proxyFor, recordFailure } from "./proxy.js";
import { within } from "./wait.js";

/**
 * The TLS server name for an IP address. gRPC always sends a name, and Node.js refuses an IP address as one.
 * The certificate is still checked against the address.
 */
const IP_SERVER_NAME = "ip-address.invalid";

export type Method<I extends DescMessage, O extends DescMessage> = DescMethod & { input: I; output: O };

export interface UnaryOptions {
  timeoutMs: number;
  signal?: AbortSignal;
  token?: string;
  metadata?: Readonly<Record<string, string>>;
}

export interface ServerStream {
  /** Rejects with a TransportError if the stream ends or stays silent. */
  next(timeoutMs: number): Promise<Message>;
  cancel(): void;
}

/** A status without Orbit's error code, which comes from the network or a proxy. */
export class TransportError extends OrbitError {
  /** Only gRPC's message tells that a request was never sent. Any other wording counts as an unknown outcome. */
  get notSent(): boolean {
    return /^UNAVAILABLE: (No connection established|Name resolution failed)/.test(this.message);
  }
}

/** A gRPC channel to one node. */
export class Channel {
  readonly #client: grpc.Client;
  readonly #proxy?: string;
  readonly #streams = new Set<() => void>();

  constructor(
    readonly address: string,
    tls?: TlsOptions,
  ) {
    const [ca, key, cert] = [tls?.ca, tls?.key, tls?.cert].map((pem) => (pem ? Buffer.from(pem) : null));
    const host = hostOf(address);
    const isIp = isIP(host) !== 0;
    const verify: grpc.VerifyOptions = isIp
      ? { checkServerIdentity: (_, peer) => checkServerIdentity(host, peer) }
      : {};
    const credentials = tls ? grpc.credentials.createSsl(ca, key, cert, verify) : grpc.credentials.createInsecure();
    this.#proxy = proxyFor(address);
    this.#client = new grpc.Client(address, credentials, {
      // The node's payload limit is configurable, and older nodes do not bound their messages.
      "grpc.max_receive_message_length": -1,
      // A new channel must not reuse the connection that was just given up.
      "grpc.use_local_subchannel_pool": 1,
      "grpc.keepalive_time_ms": 10_000,
      "grpc.keepalive_timeout_ms": 10_000,
      "grpc.max_reconnect_backoff_ms": 2_000,
      "grpc.enable_http_proxy": this.#proxy ? 1 : 0,
      "grpc.enable_retries": 0,
      "grpc.enable_channelz": 0,
      "grpc.service_config_disable_resolution": 1,
      ...(tls && isIp && { "grpc.ssl_target_name_override": IP_SERVER_NAME }),
    });
  }

  unary<I extends DescMessage, O extends DescMessage>(
    method: Method<I, O>,
    request: MessageInitShape<I>,
    { timeoutMs, signal, token, metadata: headers }: UnaryOptions,
  ): Promise<MessageShape<O>> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const metadata = toMetadata(token, headers);
      const [path, serialize, deserialize] = marshal(method);
      // gRPC would report an invalid request as a transient error.
      const bytes = serialize(request);
      const cancel = (): void => call.cancel();
      const options = { deadline: Date.now() + timeoutMs };
      const call = this.#client.makeUnaryRequest(
        path,
        () => bytes,
        deserialize,
        request,
        metadata,
        options,
        (error, response) => {
          signal?.removeEventListener("abort", cancel);
          if (!error) return resolve(response!);
          this.#onStatus(error);
          reject(this.#error(error));
        },
      );
      signal?.addEventListener("abort", cancel);
    });
  }

  stream<I extends DescMessage, O extends DescMessage>(
    method: Method<I, O>,
    token?: string,
  ): grpc.ClientDuplexStream<MessageInitShape<I>, MessageShape<O>> {
    const stream = this.#client.makeBidiStreamRequest(...marshal(method), toMetadata(token));
    return stream.on("status", (status: grpc.StatusObject) => this.#onStatus(status));
  }

  serverStream(
    method: Method<DescMessage, DescMessage>,
    request: Message,
    { signal, token, metadata }: UnaryOptions,
  ): ServerStream {
    signal?.throwIfAborted();
    const [path, serialize, deserialize] = marshal(method);
    const bytes = serialize(request);
    const call = this.#client.makeServerStreamRequest(
      path,
      () => bytes,
      deserialize,
      request,
      toMetadata(token, metadata),
    );
    // The iterator reports errors, but one can also follow a cancel.
    call.on("error", (status: grpc.ServiceError) => this.#onStatus(status));
    const messages: AsyncIterator<Message> = call[Symbol.asyncIterator]();
    const cancel = (): void => {
      signal?.removeEventListener("abort", cancel);
      this.#streams.delete(cancel);
      call.cancel();
    };
    signal?.addEventListener("abort", cancel);
    this.#streams.add(cancel);
    const next = async (timeoutMs: number): Promise<Message> => {
      const item = await within(timeoutMs, messages.next()).catch((status: grpc.ServiceError) => {
        throw this.#error(status);
      });
      if (item && !item.done) return item.value;
      throw new TransportError("UNAVAILABLE", item ? "the node closed the stream" : "the node sent nothing");
    };
    return { next, cancel };
  }

  close(): void {
    for (const cancel of this.#streams) cancel();
    this.#client.close();
  }

  /** The message of a status. It names the proxy if that may be the cause. */
  describe(status: grpc.StatusObject): string {
    return this.#proxy && !codeOf(status) ? `${status.details} (${this.#proxy})` : status.details;
  }

  #onStatus(status: grpc.StatusObject): void {
    if (status.code === grpc.status.UNAVAILABLE && !codeOf(status)) recordFailure(this.address, !!this.#proxy);
  }

  #error(status: grpc.StatusObject): OrbitError {
    const [code, message] = [codeOf(status), this.describe(status)];
    if (code === "METHOD_NOT_ALLOWED") {
      return new OrbitError(code, `${message}; the node is too old for this call, so upgrade it`);
    }
    return code ? new OrbitError(code, message) : new TransportError(grpc.status[status.code], message);
  }
}

function toMetadata(token?: string, headers: Readonly<Record<string, string>> = {}): grpc.Metadata {
  const metadata = new grpc.Metadata();
  if (token) metadata.set("authorization", `Bearer ${token}`);
  for (const [key, value] of Object.entries(headers)) metadata.set(key, value);
  return metadata;
}

/** Orbit's error code. A network or proxy failure has none. */
export function codeOf(status: grpc.StatusObject): string | undefined {
  return status.metadata.get("orbit-error-code")[0]?.toString();
}

function marshal<I extends DescMessage, O extends DescMessage>(
  method: Method<I, O>,
): [string, (request: MessageInitShape<I>) => Buffer, (bytes: Buffer) => MessageShape<O>] {
  return [
    `/${method.parent.typeName}/${method.name}`,
    (request) => Buffer.from(toBinary<I>(method.input, create<I>(method.input, request))),
    (bytes) => fromBinary<O>(method.output, bytes),
  ];
}
