import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { connect } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { after, test } from "node:test";
import { Client, Failure, Worker } from "orbit-sdk";
import { deferred, launch, logger, oneStep, serve, startNode, tempDir, version } from "./support.js";

const node = await startNode();
const client = new Client(node.address);
after(() => {
  client.close();
  return node.stop();
});

async function deployTask(t, name, handler, options = {}) {
  await client.deploy(oneStep(name));
  const worker = new Worker(node.address, { logger, ...options });
  worker.task(name, { version }, handler);
  return serve(t, worker);
}

async function listen(t, server) {
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  return `127.0.0.1:${server.address().port}`;
}

test("the example ships one order and compensates another, through a CONNECT proxy", async (t) => {
  const tunnels = new Set();
  const proxy = createServer().on("connect", (request, socket) => {
    tunnels.add(request.url);
    socket.write("HTTP/1.1 200 OK\r\n\r\n");
    pipeline(socket, connect(Number(node.address.split(":")[1]), "127.0.0.1"), socket, () => {});
  });
  const env = { https_proxy: `http://${await listen(t, proxy)}` };
  // The direct connection to this loopback address fails, so the worker must try the proxy.
  const address = node.address.replace("127.0.0.1", "127.0.0.2");
  const worker = launch(process.execPath, ["dist/examples/order-fulfilment.js", address], { env });
  t.after(() => worker.stop());
  await client.deploy(readFileSync("../../examples/order-fulfilment/order-fulfilment.yaml", "utf8"));
  const order = { order_id: "o-1", email: "a@example.com", country: "SE", items: [{ sku: "lamp", cents: 45 }] };

  const shipped = await client.start("order-fulfilment", order);
  assert.deepEqual(await shipped.result(), { parcel: "parcel-o-1", cents: 45, confirmed: true });
  assert.equal(await shipped.query("parcel"), "parcel-o-1");
  const refused = await client.start("order-fulfilment", { ...order, country: "AQ" });
  await assert.rejects(refused.result(), { name: "ExecutionError", code: "DESTINATION_REFUSED" });
  assert.equal((await refused.state()).compensation, "completed");
  assert.deepEqual([...tunnels], [address]);
  assert.equal(await worker.stop("SIGTERM"), 0);
});

test("context reaches the handler, and metrics reach a hook that throws", async (t) => {
  const metrics = [];
  const onMetric = (metric) => {
    metrics.push(metric.busy ?? metric.task ?? metric.address);
    throw new Error("broken hook");
  };
  await deployTask(t, "context", (value, ctx) => [value, ctx.executionId, ctx.traceparent], { onMetric });
  const traceparent = `00-${"ab".repeat(16)}-${"cd".repeat(8)}-01`;
  const execution = await client.start("context", { value: 9007199254740993n }, { id: "c-1", traceparent });
  assert.deepEqual(await execution.result(), [9007199254740993n, "c-1", traceparent]);
  assert.deepEqual(metrics, [node.address, 1, "context", 0]);
});

test("a failure with a reserved code and a long message counts", async (t) => {
  await deployTask(t, "reserved", () => Promise.reject(new Failure("TIMEOUT", { message: "€".repeat(20_000) })));
  const execution = await client.start("reserved", { value: 1 });
  await assert.rejects(execution.result(), { code: "TASK_FAILED", details: { error_code: "TIMEOUT" } });
});

test("a blocking handler is named in a warning", async (t) => {
  const warnings = [];
  const block = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_100);
  await deployTask(t, "blocker", block, { logger: { ...logger, warn: (message) => warnings.push(message) } });
  await (await client.start("blocker", { value: 1 })).result();
  assert.equal(warnings.filter((message) => /blocked .* blocker/.test(message)).length, 1);
});

test("a task that outlasts the grace period returns with the same attempt", async (t) => {
  const started = deferred();
  const stop = await deployTask(t, "slow", (_, { signal }) => {
    started.resolve(signal);
    return once(signal, "abort");
  });
  const execution = await client.start("slow", { value: 1 });
  const signal = await started.promise;
  await stop();
  assert.ok(signal.aborted);
  await deployTask(t, "slow", (_, ctx) => [ctx.attempt, ctx.redelivery]);
  assert.deepEqual(await execution.result(), [1, true]);
});

test("result follows signals across runs", async () => {
  await client.deploy(`
name: relay
version: 1.0.0
signals: {next: {}}
steps:
  - {id: next, await: {signal: next}}
  - {id: again, when: "steps.next.output.more", continue_as_new: {input: {}}}
result: "\${steps.next.output}"`);
  const execution = await client.start("relay");
  const result = execution.result();
  await execution.signal("next", { more: true }, { dedupId: "first" });
  await execution.signal("next", { more: true }, { dedupId: "first" });
  await execution.signal("next", { more: false });
  assert.deepEqual(await result, { more: false });
  assert.equal((await execution.state()).run, 2);
});

test("a wait ends on abort, on close and on cancellation", async () => {
  await client.deploy(oneStep("unserved"));
  const execution = await client.start("unserved", { value: 1 });
  await assert.rejects(execution.result(undefined, { signal: AbortSignal.timeout(1) }), { name: "TimeoutError" });
  const other = new Client(node.address);
  const waiting = other.execution(execution.id).result();
  other.close();
  await assert.rejects(waiting, /client is closed/);
  await execution.cancel();
  await assert.rejects(execution.result(), { status: "CANCELLED" });
});

test("the client skips a broken node and reports Orbit's error code", async (t) => {
  const broken = createServer().on("connection", (socket) => socket.destroy());
  const both = new Client([await listen(t, broken), node.address]);
  t.after(() => both.close());
  await assert.rejects(both.start("missing"), { name: "OrbitError", code: "WORKFLOW_NOT_FOUND" });
});

test("an output that the state omits is fetched", async (t) => {
  await deployTask(t, "large", (value) => value);
  const value = "x".repeat(2_000_000);
  const execution = await client.start("large", { value });
  assert.ok((await execution.result()) === value);
  assert.ok((await execution.state()).omitted.includes("output"));
});

test("an unrelated file is not overwritten as a session file", async () => {
  const sessionFile = join(tempDir(), "notes");
  writeFileSync(sessionFile, "my notes");
  const worker = new Worker(node.address, { logger, sessionFile });
  worker.task("task", { version }, () => 1);
  await assert.rejects(worker.run(), /not a session file/);
  assert.equal(readFileSync(sessionFile, "utf8"), "my notes");
});
