import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { setImmediate as settle } from "node:timers/promises";
import { credential } from "./api";
import { formatJson } from "./json";
import { subscribe } from "./stream";
import { seededPicker } from "./testing";

/** Subscribes to a mock node, with mock timers. With `status`, the node refuses. */
function start(t: TestContext, status?: number) {
  const connections: { url: string; signal: AbortSignal; body: ReadableStreamDefaultController }[] = [];
  const log: string[] = [];
  t.mock.timers.enable({ apis: ["setTimeout"] });
  t.mock.method(globalThis, "fetch", async (url: string, { signal }: { signal: AbortSignal }) => {
    const stream = new ReadableStream({
      start(body) {
        connections.push({ url, signal, body });
        signal.onabort = () => body.error(signal.reason);
      },
    });
    return status
      ? new Response("", { status })
      : new Response(stream, { headers: { "content-type": "text/event-stream" } });
  });
  const stop = subscribe("stream", {
    query: () => ({ from: log.length }),
    onopen: () => log.push("open"),
    onmessage: (message) => log.push(formatJson(message)),
    onclose: () => log.push("close"),
  });
  async function pass(ms: number) {
    await settle();
    t.mock.timers.tick(ms);
    await settle();
  }
  const write = (data: string | Buffer) => connections.at(-1)?.body.enqueue(Buffer.from(data));
  return { connections, log, stop, pass, write };
}

test("messages are exact, wherever the bytes are split", async (t) => {
  const { log, pass, write } = start(t);
  const pick = seededPicker(1);
  const messages = Array.from({ length: 200 }, () => pick(['"ü😀\u2028"', "9007199254740993", '{"data: ":"\\n"}']));
  let bytes = Buffer.from(messages.map((data) => `${pick(["", ":\n\n"])}event: event\ndata: ${data}\n\n`).join(""));
  while (bytes.length) {
    const size = pick([1, 2, 3, 7, 80]);
    write(bytes.subarray(0, size));
    bytes = bytes.subarray(size);
  }
  await pass(0);
  assert.deepEqual(log, ["open", ...messages]);
});

test("a stream resumes without its partial message, until it is stopped", async (t) => {
  const { connections, log, stop, pass, write } = start(t);
  write("data: 1\n\ndata: 2");
  connections[0].body.close();
  await pass(1000);
  write("data: 23\n\n");
  await pass(0);
  stop();
  assert.ok(connections[1].signal.aborted);
  await pass(100_000);
  assert.deepEqual(log, ["open", "1", "close", "open", "23"]);
  assert.deepEqual(
    connections.map(({ url }) => url),
    ["../v1/stream?from=0", "../v1/stream?from=3"],
  );
});

test("a connection is replaced once its keepalives stop", async (t) => {
  const { log, pass, write } = start(t);
  await pass(50_000);
  write(":\n\n");
  await pass(50_000);
  assert.deepEqual(log, ["open"]);
  await pass(10_000);
  await pass(1000);
  assert.deepEqual(log, ["open", "close", "open"]);
});

test("a refused stream asks for a new token, and backs off", async (t) => {
  const onrefused = (credential.onrefused = t.mock.fn());
  const { log, pass } = start(t, 401);
  for (let second = 0; second < 10; second++) await pass(1000);
  assert.deepEqual(log, Array(4).fill("close"));
  assert.equal(onrefused.mock.callCount(), 4);
});
