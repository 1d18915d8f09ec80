import type { Message } from "@bufbuild/protobuf";
import type { Context } from "./task.js";

/** One request of a client. */
export interface Call {
  /** For example `orbit.api.v1.OrbitService/StartExecution`. */
  readonly method: string;
  /** A message from `orbit-sdk/api`. */
  readonly request: Message;
  /** gRPC metadata, without the token. */
  readonly metadata: Readonly<Record<string, string>>;
}

/**
 * Middleware for a `Worker`, a `Client` or both. The first interceptor in a list is the outermost.
 *
 * @example
 * const tenant: Interceptor = {
 *   call: (call, next) => next({ ...call, metadata: { ...call.metadata, "x-tenant": "shop" } }),
 * };
 */
export interface Interceptor {
  /** Wraps one attempt, including the validation of its input. It can replace the input, the output or the error. */
  task?(input: unknown, ctx: Context, next: (input: unknown) => Promise<unknown>): Promise<unknown>;
  /** Wraps one request with all its retries. */
  call?(call: Call, next: (call: Call) => Promise<Message>): Promise<Message>;
}
