import assert from "node:assert/strict";
import { EventEmitter, on, once } from "node:events";
import { after, test } from "node:test";
import { Client, completionToken, defer, Failure, Worker } from "orbit-sdk";
import { Deferred, DevNode, run } from "orbit-sdk/testing";
import { mockNode, nodeError } from "./mock-node.js";
import { deferred, logger, oneStep, version } from "./support.js";

const node = await DevNode.start();
const { client } = node;
after(() => node.stop());

async function deployTask(name, handler) {
  await client.deploy(oneStep(name));
  const worker = new Worker(node.address, { logger, slots: 1 });
  worker.task(name, { version }, handler);
  node.run(worker);
  return () => client.start(name, { value: 1 });
}

async function mocked(t, check) {
  const mock = await mockNode(t, check);
  const client = new Client(mock.address);
  t.after(() => client.close());
  return [mock, client];
}

test("an early keyed signal is kept and deduplicated", async () => {
  await client.deploy(`
name: keyed
version: 1.0.0
signals: {paid: {}}
steps: [{id: paid, await: {signal: paid, key: "\${input.key}"}}]
result: "\${steps.paid.output}"`);
  const send = (options) => client.signalByKey("keyed", "paid", 7, 500, { dedupId: "d", ...options });
  await assert.rejects(send({ ttlMs: 1 }), { code: "INVALID_REQUEST" });
  await assert.rejects(client.signalByKey("keyed", "paid", undefined), TypeError);
  assert.equal((await send()).state, "kept");
  assert.ok((await send()).duplicate);
  assert.equal(await (await client.start("keyed", { key: 7 })).result(), 500);
});

test("the retry of a keyed signal repeats its generated id", async (t) => {
  const codes = ["OUTCOME_UNKNOWN"];
  const [mock, client] = await mocked(t, () => codes.pop());
  await client.signalByKey("keyed", "paid", "k");
  const [first, second] = mock.requests.map(([, , request]) => request.dedupId);
  assert.ok(first && first === second);
});

test("deferred tasks free their slot and end by token", async () => {
  const vendor = new EventEmitter();
  const tokens = on(vendor, "token");
  const start = await deployTask("deferring", async (_, ctx) => {
    vendor.emit("token", await completionToken(ctx));
    return defer(ctx);
  });
  const [paid, [first]] = [await start(), (await tokens.next()).value];
  const [refused, [second]] = [await start(), (await tokens.next()).value];
  assert.ok((await client.completeDeferred(first, 5)).accepted);
  assert.deepEqual(await client.completeDeferred(first, 6), { accepted: false, reason: "already used" });
  assert.equal(await paid.result(), 5);
  assert.ok((await client.failDeferred(second, new Failure("REFUSED", { retryable: false, details: 1 }))).accepted);
  await assert.rejects(refused.result(), { code: "REFUSED", details: 1 });
  await assert.rejects(client.completeDeferred("wrong"), { code: "NOT_FOUND" });
});

test("deferring needs a token", async () => {
  const handler = async (withToken, ctx) => {
    if (withToken) assert.equal(await completionToken(ctx), "t");
    return defer(ctx);
  };
  assert.deepEqual(await run({ handler }, true, {}, { completionToken: "t" }), new Deferred("t"));
  await assert.rejects(run({ handler }, false), { code: "NO_COMPLETION_TOKEN", retryable: false });
});

test("a stream shows heartbeats and the whole history", async () => {
  const seen = deferred();
  const start = await deployTask("progress", (_, ctx) => {
    ctx.heartbeat(50);
    return seen.promise;
  });
  const [execution, streamed, history] = [await start(), [], []];
  for await (const update of execution.stream()) {
    if (update.unit === "only" && update.details === 50) seen.resolve();
    else streamed.push(update.event ?? update.status);
  }
  for await (const event of execution.history()) history.push(event);
  assert.deepEqual(streamed, [...history, "COMPLETED"]);
});

test("a stream resumes after its last message, until a permanent error", async (t) => {
  const [mock, client] = await mocked(t);
  const updates = client.execution("e").stream();
  let next = updates.next();
  for (const [index, code] of [undefined, "NO_LEADER", "FORBIDDEN"].entries()) {
    const call = await mock.next("stream");
    assert.deepEqual([call.request.run, call.request.from], [index ? 2 : undefined, BigInt(index + 1)]);
    call.write({ kind: "keepalive", run: 2, seq: BigInt(index) });
    call.write({ kind: "event", run: 2, seq: BigInt(index + 1) });
    assert.equal((await next).value.seq, index + 1);
    next = updates.next();
    if (code) call.emit("error", nodeError(code));
    else call.end();
  }
  await assert.rejects(next, { code: "FORBIDDEN" });
});

test("a return, an abort, silence and closing the client each cancel a stream", async (t) => {
  const [mock, client] = await mocked(t);
  const controller = new AbortController();
  const cancels = async (options, stop) => {
    const updates = client.execution("e").stream(options);
    const first = updates.next();
    const call = await mock.next("stream");
    call.write({ kind: "event", run: 1, seq: 1n });
    await first;
    await Promise.all([once(call, "cancelled"), stop(updates)]);
  };
  await cancels({}, (updates) => updates.return());
  await cancels({ signal: controller.signal }, (updates) =>
    Promise.all([assert.rejects(updates.next(), { name: "AbortError" }), controller.abort()]),
  );
  await cancels({}, async (updates) => {
    const original = setTimeout;
    const timers = t.mock.method(globalThis, "setTimeout", (work, ms) => original(work, ms === 45_000 ? 0 : ms));
    const next = updates.next();
    (await mock.next("stream")).write({ kind: "end" });
    timers.mock.restore();
    assert.equal((await next).value.kind, "end");
  });
  await cancels({}, (updates) => Promise.all([assert.rejects(updates.next(), /closed/), client.close()]));
});

test("an old node is named as the cause", async (t) => {
  const [, client] = await mocked(t, () => "METHOD_NOT_ALLOWED");
  await assert.rejects(client.execution("e").stream().next(), /too old/);
});
