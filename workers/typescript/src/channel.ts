import { readFileSync } from "node:fs";
import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import type { DescMessage, DescMethod, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import * as grpc from "@grpc/grpc-js";
import { OrbitError } from "./errors.js";
import type { ConnectionOptions } from "./options.js";

export type Method<I extends DescMessage, O extends DescMessage> = DescMethod & { input: I; output: O };

export interface UnaryOptions {
  timeoutMs: number;
  signal?: AbortSignal;
  traceparent?: string;
}

/** An authenticated gRPC channel to one node. */
export class Channel {
  readonly #client: grpc.Client;
  readonly #options: ConnectionOptions;

  constructor(address: string, options: ConnectionOptions) {
    const { tls } = options;
    const [ca, key, cert] = [tls?.ca, tls?.key, tls?.cert].map((pem) => (pem ? Buffer.from(pem) : null));
    const credentials = tls ? grpc.credentials.createSsl(ca, key, cert) : grpc.credentials.createInsecure();
    this.#options = options;
    this.#client = new grpc.Client(address, credentials, {
      // The node's payload limit is configurable, and older nodes do not bound their messages.
      "grpc.max_receive_message_length": -1,
      // A new channel must not reuse the connection that was just given up.
      "grpc.use_local_subchannel_pool": 1,
      "grpc.keepalive_time_ms": 10_000,
      "grpc.keepalive_timeout_ms": 10_000,
      "grpc.max_reconnect_backoff_ms": 2_000,
      "grpc.enable_retries": 0,
      "grpc.enable_channelz": 0,
      "grpc.service_config_disable_resolution": 1,
    });
  }

  unary<I extends DescMessage, O extends DescMessage>(
    method: Method<I, O>,
    request: MessageInitShape<I>,
    { timeoutMs, signal, traceparent }: UnaryOptions,
  ): Promise<MessageShape<O>> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const metadata = this.#metadata();
      if (traceparent) metadata.set("traceparent", traceparent);
      const cancel = (): void => call.cancel();
      const options = { deadline: Date.now() + timeoutMs };
      const call = this.#client.makeUnaryRequest(...marshal(method), request, metadata, options, (error, response) => {
        signal?.removeEventListener("abort", cancel);
        if (error) reject(new OrbitError(codeOf(error) ?? grpc.status[error.code], error.details));
        else resolve(response!);
      });
      signal?.addEventListener("abort", cancel);
    });
  }

  stream<I extends DescMessage, O extends DescMessage>(
    method: Method<I, O>,
  ): grpc.ClientDuplexStream<MessageInitShape<I>, MessageShape<O>> {
    const metadata = this.#metadata();
    return this.#client.makeBidiStreamRequest(...marshal(method), metadata);
  }

  close(): void {
    this.#client.close();
  }

  #metadata(): grpc.Metadata {
    const metadata = new grpc.Metadata();
    const { token, tokenFile } = this.#options;
    const bearer = (tokenFile ? readFileSync(tokenFile, "utf8").split("\n")[0] : token)?.trim();
    if (bearer === undefined) return metadata;
    // gRPC's own error would quote the token.
    if (!/^[!-~]+$/.test(bearer)) throw new TypeError("the token must be non-empty printable ASCII without spaces");
    metadata.set("authorization", `Bearer ${bearer}`);
    return metadata;
  }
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
