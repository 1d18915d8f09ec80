import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:net";
import { Readable } from "node:stream";
import { test } from "node:test";
import { runInNewContext } from "node:vm";
import { Failure, Worker } from "orbit-sdk";
import { run } from "orbit-sdk/testing";
import { z } from "zod";
import { version } from "./support.js";

const define = (handler, input) => new Worker("127.0.0.1:7401").task("task", { version, input }, handler);
const returning = (value) => define(() => ({ value }));
const broken = () => assert.fail("unreadable");

function failureFor(error, options) {
  const task = define(() => Promise.reject(error));
  return run(task, null, {}, options).then(assert.fail, (failure) => failure);
}

test("objects whose content JSON would lose are refused", async () => {
  class Money {
    #cents = 5;
    get cents() {
      return this.#cents;
    }
  }
  const bytes = new ArrayBuffer(2);
  const binary = [bytes, new SharedArrayBuffer(2), new Uint8Array(2), new DataView(bytes), new Blob(["a"])];
  const web = [new Response("a"), new Headers({ a: "b" }), new URLSearchParams("a=b"), new FormData()];
  const lazy = [[1].values(), (async function* () {})(), Readable.from([]), { then() {} }];
  const other = [/a/, new Error("a"), new WeakMap(), new Date(NaN), Object(NaN), new Money()];
  for (const value of [
    ...binary,
    ...web,
    ...lazy,
    ...other,
    runInNewContext("new Map()"),
    Object.assign([], { a: 1 }),
  ]) {
    await assert.rejects(run(returning(value), null), { code: "INVALID_OUTPUT", message: /"value" is / });
  }
  for (const value of binary) await assert.rejects(run(returning(value), null), { message: /as base64/ });
});

test("objects that JSON represents are accepted", async () => {
  class Point {
    x = 1;
  }
  const value = [new Point(), new (class {})(), Object.create(null), runInNewContext("({})"), { gone: undefined }];
  value.push(new Date(0), new URL("http://localhost/"), Buffer.from("a"), []);
  assert.deepEqual(await run(returning(value), null), JSON.parse(JSON.stringify({ value })));
});

test("constraints on the input are checked", async () => {
  await assert.rejects(run(define(broken, z.int().positive()), -5), { code: "INVALID_INPUT", retryable: false });
});

test("a wrapped failure keeps its fields", async () => {
  const final = new Failure("FINAL", { retryable: false, details: [1], cause: new Failure("INNER") });
  for (const [error, expected] of [
    [new Error("outer", { cause: final }), ["FINAL", false, false, [1]]],
    [new AggregateError([new Failure("FIRST"), new Error("", { cause: final })]), ["FINAL", false, false, [1]]],
    [new AggregateError([new Failure("FIRST"), new Failure("B", { unknown: true })]), ["FIRST", true, true, undefined]],
    [new AggregateError([new Error("other"), final]), ["FINAL", false, true, [1]]],
  ]) {
    const { code, retryable, unknown, details } = await failureFor(error);
    assert.deepEqual([code, retryable, unknown, details], expected);
  }
});

test("the cause of a failed fetch is reported", async () => {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const url = `http://127.0.0.1:${server.address().port}`;
  await once(server.close(), "close");
  const { message } = await failureFor(await fetch(url).catch((error) => error));
  assert.match(message, /^TypeError: fetch failed; caused by Error: connect ECONNREFUSED/);
});

test("causes are bounded, even in a cycle", async () => {
  const group = new AggregateError(Array.from({ length: 20 }, () => new RangeError("x".repeat(5_000))));
  group.errors.unshift(group);
  const parts = (await failureFor(group)).message.split("; caused by ");
  assert.deepEqual(parts, ["AggregateError", ...Array(8).fill(`RangeError: ${"x".repeat(988)}`)]);
});

test("arbitrary objects and fields are not reported", async () => {
  const request = { message: "secret", headers: { authorization: "secret" } };
  assert.equal((await failureFor(request)).message, "Object");
  const { message, details } = await failureFor(Object.assign(new Error("boom", { cause: request }), { request }));
  assert.equal(message, "Error: boom; caused by Object");
  assert.doesNotMatch(details.stack, /secret/);
});

test("an unreadable error is reported by its type", async () => {
  class Odd extends Error {}
  for (const name of ["name", "message", "cause"]) Object.defineProperty(Odd.prototype, name, { get: broken });
  const { proxy, revoke } = Proxy.revocable({}, {});
  revoke();
  for (const [error, expected] of [
    [Object.create(Odd.prototype), "Odd"],
    [proxy, "Object"],
    [Symbol("a"), "symbol: Symbol(a)"],
  ]) {
    const { code, message } = await failureFor(error);
    assert.deepEqual([code, message], ["UNHANDLED_ERROR", expected]);
  }
  const failure = Object.defineProperty(new Failure("KEPT"), "message", { get: broken });
  assert.equal((await failureFor(failure)).code, "KEPT");
});

test("the stack trace is bounded, keeps the innermost frame and can be turned off", async () => {
  const innermost = (cause) => new Error("€".repeat(20_000), { cause });
  const error = innermost(innermost(innermost(innermost())));
  const { stack } = (await failureFor(error)).details;
  assert.ok(Buffer.byteLength(stack) <= 8_192);
  assert.match(stack, /^Error: €+\n {4}at innermost/);
  assert.equal((await failureFor(error, { stackTraces: false })).details, undefined);
});

test("interceptors nest in order, around the input check", async () => {
  const wrap = (name) => ({ task: async (input, _, next) => `${name}(${await next(input + name)})` });
  const task = define((text) => text, z.string().length(3));
  assert.equal(await run(task, "x", {}, { interceptors: [wrap("a"), {}, wrap("b")] }), "a(b(xab))");
  const recover = { task: (input, _, next) => next(input).catch(({ code }) => code) };
  assert.equal(await run(task, "x", {}, { interceptors: [recover] }), "INVALID_INPUT");
});
