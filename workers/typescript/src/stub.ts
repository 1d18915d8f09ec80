import type { DescMessage, DescService, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import type { Failover } from "./failover.js";
import { OrbitService, PayloadService } from "./gen/orbit/api/v1/orbit_pb.js";
import type { CallOptions } from "./options.js";

const READ_ONLY = /^(Get|List|Count|Read|Query|Wait|Check|Preview)/;

type Methods<S extends DescService> = {
  readonly [Name in Exclude<keyof S["method"], "streamExecution">]: S["method"][Name] extends {
    input: infer I extends DescMessage;
    output: infer O extends DescMessage;
  }
    ? (request: MessageInitShape<I>, options?: CallOptions) => Promise<MessageShape<O>>
    : never;
};

/** Every unary method of `OrbitService` and `PayloadService`. `orbit-sdk/api` exports their messages. */
export type Stub = Methods<typeof OrbitService> & Methods<typeof PayloadService>;

export function createStub(nodes: Failover): Stub {
  const methods = [...OrbitService.methods, ...PayloadService.methods].filter(
    ({ methodKind }) => methodKind === "unary",
  );
  const entries = methods.map((method) => {
    // Some methods take as long as the data is large, so only the caller's signal limits them.
    const policy = { idempotent: READ_ONLY.test(method.name), waitMs: Infinity };
    const call = (request: MessageInitShape<DescMessage>, options: CallOptions = {}): Promise<unknown> =>
      nodes.call(method, request, options, policy);
    return [method.localName, call];
  });
  return Object.fromEntries(entries) as Stub;
}
