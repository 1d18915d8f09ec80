import assert from "node:assert/strict";
import { test } from "node:test";
import { Failure, Worker } from "orbit-sdk";
import { retryAfterMsOf, run } from "orbit-sdk/testing";
import { z } from "zod";
import { decode, encode } from "../dist/src/json.js";
import { version } from "./support.js";

const address = "127.0.0.1:7401";
const define = (handler, input) => new Worker(address).task("task", { version, input }, handler);
const throwing = (error) => define(() => Promise.reject(error));

test("only unsafe integers become bigints", () => {
  const text = String.raw`[9007199254740991,-9007199254740993,0.12345678901234568,"\"9007199254740993\\",1e+30]`;
  const value = decode(Buffer.from(text));
  assert.deepEqual(value, [2 ** 53 - 1, -9007199254740993n, 0.12345678901234568, '"9007199254740993\\', 1e30]);
  assert.equal(Buffer.from(encode(value)).toString(), text);
});

test("a bigint survives beside a million escapes and a __proto__ key", () => {
  const value = { text: "\n".repeat(1e6), ["__proto__"]: { id: 2n ** 63n } };
  assert.deepEqual(decode(encode(value)), value);
});

test("no return value is null", async () => {
  assert.equal(
    await run(
      define(() => {}),
      1,
    ),
    null,
  );
});

test("outputs that JSON would lose are refused", async () => {
  const cycle = [];
  cycle.push(cycle);
  for (const value of [NaN, Infinity, new Map(), new Set(), Promise.resolve(), () => 1, cycle]) {
    const task = define(() => ({ value }));
    await assert.rejects(run(task, null), { code: "INVALID_OUTPUT", retryable: false, unknown: true });
  }
});

test("invalid input names the nested field", async () => {
  const task = define(() => 1, z.array(z.object({ cents: z.int() })));
  await assert.rejects(run(task, [{ cents: "5" }]), { code: "INVALID_INPUT", message: /^input\.0\.cents: / });
});

test("a failure keeps its code when its details are not JSON", async () => {
  const task = throwing(new Failure("REFUSED", { retryable: false, details: NaN }));
  await assert.rejects(run(task, null), { code: "REFUSED", retryable: false, message: /details dropped/ });
});

test("a failure carries a usable retry delay, and a group its longest", async () => {
  const busy = (retryAfterMs) => new Failure("BUSY", { retryAfterMs });
  for (const [thrown, expected] of [
    [busy(1499.5), 1500],
    [busy(Infinity), Number.MAX_SAFE_INTEGER],
    [busy(NaN), 0],
    [busy(-1), 0],
    [new AggregateError([busy(1), busy(9), busy()]), 9],
  ]) {
    const reported = await run(throwing(thrown), null).catch((failure) => failure);
    assert.deepEqual([reported.code, retryAfterMsOf(reported)], ["BUSY", expected]);
  }
});

test("a subclass's own retryAfterMs does not set the retry delay", async () => {
  class RateLimited extends Failure {
    retryAfterMs = 30_000;
  }
  for (const retryAfterMs of [undefined, 5]) {
    const reported = await run(throwing(new RateLimited("BUSY", { retryAfterMs })), null).catch((failure) => failure);
    assert.deepEqual([reported.code, retryAfterMsOf(reported)], ["BUSY", retryAfterMs ?? 0]);
  }
});

test("any thrown value is an unhandled error, unless the task was cancelled", async () => {
  for (const value of [new Error("boom"), "text", null, Object.create(null)]) {
    await assert.rejects(run(throwing(value), null), { code: "UNHANDLED_ERROR", retryable: true, unknown: true });
    await assert.rejects(run(throwing(value), null, { signal: AbortSignal.abort() }), { code: "STOPPED" });
  }
});

test("a test can set the context and observe heartbeats", async () => {
  const seen = [];
  const task = define((_, ctx) => ctx.heartbeat([ctx.attempt, ctx.lastDetails]));
  await run(task, null, { attempt: 2, lastDetails: "page 3", heartbeat: (details) => seen.push(details) });
  assert.deepEqual(seen, [[2, "page 3"]]);
});

test("invalid configuration is refused", async () => {
  for (const slots of [0, 1.5, 2 ** 31]) assert.throws(() => new Worker(address, { slots }), /slots must be/);
  for (const bad of [[], "localhost", `http://${address}`]) assert.throws(() => new Worker(bad), /host:port/);
  assert.throws(() => new Worker(address, { tls: { ca: "ca.pem" } }), /contents of a PEM file/);
  assert.throws(() => new Worker(address, { tls: { key: "key" } }), /together/);
  const worker = new Worker(address);
  await assert.rejects(worker.run(), /at least one task/);
  worker.task("task", { version }, () => 1);
  assert.throws(() => worker.task("task", { version }, () => 2), /already has a handler/);
});
