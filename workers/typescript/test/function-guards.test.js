import assert from "node:assert/strict";
import { randomUUID, randomUUIDv7 } from "node:crypto";
import { connect, Socket } from "node:net";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { stamp } from "./cases/helpers.js";
import { format } from "./cases/logger.js";
import { eventOf, sharedNode } from "./function-support.js";
import { serve, version } from "./support.js";

const node = sharedNode();
const misuses = [
  ["Date.now()", "await ctx.now", () => Date.now()],
  ["new Date()", "await ctx.now", () => new Date()],
  ["performance.now()", "await ctx.now", () => performance.now()],
  ["Temporal.Now.instant()", "await ctx.now", () => Temporal.Now.instant()],
  ["Temporal.Now.plainDateISO()", "await ctx.now", () => Temporal.Now.plainDateISO()],
  ["crypto.randomUUIDv7()", "ctx.step", () => randomUUIDv7()],
  ["Math.random()", "ctx.random", () => [1].map(Math.random)],
  ["crypto.randomUUID()", "ctx.uuid", () => randomUUID()],
  ["crypto.randomUUID()", "ctx.uuid", () => crypto.randomUUID()],
  ["setTimeout()", "ctx.sleep", () => sleep(1)],
  ["fetch()", "ctx.step", () => fetch(`http://${node.httpAddress}`)],
  ["net.connect()", "ctx.step", () => void connect(Number(node.address.split(":")[1]), "127.0.0.1").destroy()],
];

test("a guarded call names itself, its line and its replacement, and cannot be caught", async (t) => {
  const worker = node.worker({ guardGlobals: true });
  const careless = (index) => Promise.allSettled([Promise.resolve().then(misuses[index][2])]).then(() => null);
  await node.client.deploy(worker.function("careless", { version }, careless));
  const imported = await node.start(t, worker, worker.function("imported", { version }, stamp));
  assert.match((await eventOf(imported, "StepSuspended")).error.message, /Date.now\(\) at helpers.js:3,/);
  for (const [index, [call, replacement]] of misuses.entries()) {
    const { error } = await eventOf(await node.client.start("careless", index), "StepSuspended");
    const parts = /calls (.+) at function-guards.test.js:\d+, outside a step; use (.+)\(/.exec(error.message);
    assert.deepEqual([error.code, parts?.[1], parts?.[2]], ["FUNCTION_INVALID", call, replacement]);
  }
});

test("bodies, loggers and given dates are not reported", async (t) => {
  const worker = node.worker({ guardGlobals: true, logger: { info: () => Date.now(), warn() {} } });
  const careful = worker.function("careful", { version }, async (_, ctx) => {
    ctx.log.info(format("starting"));
    await ctx.step("read", () => [new Date(), Math.random(), randomUUID()]);
    await ctx.sleepUntil("wait", new Date(0));
    const now = await ctx.now();
    assert.ok(now instanceof Date && now.constructor === Date);
  });
  await eventOf(await node.start(t, worker, careful), "WorkflowCompleted");
});

const stamped = async (_, ctx) => ctx.publish("time", Date.now());

test("by default, code that requests steps is guarded, but a logger in its file is not", async (t) => {
  const worker = node.worker();
  const log = (message) => `${new Date().toISOString()} ${message}`;
  const logging = worker.function("logging", { version }, async (_, ctx) => {
    ["starting"].forEach(log);
    await ctx.sleepUntil("wait", 0);
    log(await ctx.step("read", () => Date.now()));
  });
  await node.client.deploy(worker.function("stamped", { version }, stamped));
  await eventOf(await node.start(t, worker, logging), "WorkflowCompleted");
  for (const id of ["first", "second"]) {
    const { error } = await eventOf(await node.client.start("stamped", null, { id }), "StepSuspended");
    assert.match(error.message, /Date.now\(\) at function-guards.test.js:\d+, outside a step/);
  }
});

test("by default, callbacks, scopes, code with wrapped steps and all sockets are guarded", async (t) => {
  const publish = (ctx, value) => ctx.publish("value", value);
  const download = () => fetch(`http://${node.httpAddress}`);
  const open = () => void new Socket().connect(Number(node.address.split(":")[1]), "127.0.0.1").destroy();
  const handlers = Object.entries({
    mapped: () => [1].map(() => randomUUID()),
    scoped: (_, ctx) => ctx.scope("inner", async () => Date.now()),
    wrapped: async (_, ctx) => [await publish(ctx, 1), Date.now()],
    fetching: async () => void (await download()),
    concurrent: (_, ctx) => Promise.all([ctx.sleep("rest", 1), download()]),
    connecting: () => open(),
  });
  const worker = node.worker();
  for (const [name, handler] of handlers) await node.client.deploy(worker.function(name, { version }, handler));
  serve(t, worker);
  for (const [name] of handlers) {
    const { error } = await eventOf(await node.client.start(name), "StepSuspended");
    assert.match(error.message, /at function-guards.test.js:\d+, outside a step/, name);
  }
});

test("a worker can turn the guards off", async (t) => {
  const worker = node.worker({ guardGlobals: false });
  await eventOf(await node.start(t, worker, worker.function("unguarded", { version }, stamped)), "WorkflowCompleted");
});
