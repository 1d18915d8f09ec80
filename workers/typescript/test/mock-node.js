import { EventEmitter, on, once } from "node:events";
import { createServer } from "node:http2";
import { promisify } from "node:util";
import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import grpc from "@grpc/grpc-js";
import { OrbitService } from "orbit-sdk/api";
import { WorkerService } from "../dist/src/gen/orbit/worker/v1/worker_pb.js";
import { version } from "./support.js";

/** A gRPC error with Orbit's error code. */
export function nodeError(code) {
  return {
    code: grpc.status.UNKNOWN,
    details: "mock",
    metadata: grpc.Metadata.fromHttp2Headers({ "orbit-error-code": code }),
  };
}

/**
 * A scripted node. `check(token, method, metadata)` can return an error code for a request or stream.
 * `requests` holds `[method, token, request]`, and `next(kind)` awaits a `hello`, `slots`, `result` or `stream`.
 */
export async function mockNode(t, check = () => {}, welcome = {}) {
  const server = new grpc.Server();
  const events = new EventEmitter();
  const queues = Object.fromEntries(["hello", "slots", "result", "stream"].map((kind) => [kind, on(events, kind)]));
  const node = { requests: [], next: async (kind) => (await queues[kind].next()).value[0] };
  const serve = (method) => (call, respond) => {
    const token = call.metadata.get("authorization")[0]?.replace("Bearer ", "");
    node.requests.push([method.name, token, call.request]);
    const code = check(token, method.name, call.metadata);
    if (respond) return respond(code && nodeError(code), {});
    if (code) return call.emit("error", nodeError(code));
    if (method.methodKind === "server_streaming") return events.emit("stream", call);
    node.send = (message) => call.write(message);
    node.disconnect = () => call.end();
    call.on("data", ({ hello, slots, results }) => {
      const session = { accepted: true, workerSessionId: "s", heartbeatIntervalMs: 600_000n };
      if (hello) call.write({ welcome: { ...session, ...welcome } });
      if (hello) events.emit("hello", hello);
      if (slots) events.emit("slots", slots);
      for (const { result } of results) {
        call.write({ acks: [{ token: result.value.token, accepted: true }] });
        events.emit("result", result.value);
      }
    });
  };
  for (const method of [...WorkerService.methods, ...OrbitService.methods]) {
    const encode = (message) => Buffer.from(toBinary(method.output, create(method.output, message)));
    const kind = { unary: "unary", server_streaming: "serverStream" }[method.methodKind] ?? "bidi";
    const path = `/${method.parent.typeName}/${method.name}`;
    server.register(path, serve(method), encode, (bytes) => fromBinary(method.input, bytes), kind);
  }
  const port = await promisify(server.bindAsync).call(server, "127.0.0.1:0", grpc.ServerCredentials.createInsecure());
  t.after(() => server.forceShutdown());
  return Object.assign(node, { address: `127.0.0.1:${port}` });
}

/** A task for the handler named `task`. */
export function mockTask(token, input = null, fields = {}) {
  const contract = { taskName: "task", contractVersion: version };
  return { token, idempotencyKey: token, input: Buffer.from(JSON.stringify(input)), ...contract, ...fields };
}

/** A proxy that answers every request with its own error page. */
export async function errorPage(t, status) {
  const server = createServer((_, response) => response.writeHead(status, { "content-type": "text/html" }).end("<p>"));
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  return { address: `127.0.0.1:${server.address().port}`, server };
}
