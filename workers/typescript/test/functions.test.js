import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { z } from "zod";
import { FunctionHost } from "../dist/src/functions/host.js";
import { Failure, httpTask, sends, signalRef, StepFailed, taskRef } from "../dist/src/index.js";
import { Bank, eventOf, eventsOf, sharedNode } from "./function-support.js";
import { deferred, serve, version } from "./support.js";

const node = sharedNode(["--http-task-allow=127.0.0.1"]);
const go = signalRef("go");
const range = (count) => [...Array(count).keys()];
const codeOf = (error) => (error instanceof StepFailed ? error.code : assert.fail(error));

test("a chain takes one update per step, and is never replayed", async (t) => {
  const [worker, bank] = [node.worker({ slots: 1 }), new Bank()];
  const requests = t.mock.method(FunctionHost.prototype, "request");
  const chain = worker.function("chain", { version }, async (count, ctx) => {
    for (const cents of range(count)) await ctx.step("pay", bank.charge, cents);
  });
  await (await node.start(t, worker, chain, 30)).result();
  assert.deepEqual([bank.calls, requests.mock.callCount()], [range(30), 31]);
});

test("calls, children, values and sleeps give the same results after every replay", async (t) => {
  const server = createServer((_, response) => response.end("pong")).listen(0, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");
  const worker = node.worker({ slots: 1, maxIdleFunctions: 0 });
  worker.task("echo", { version }, (input) => input);
  const echo = taskRef("echo", { version });
  const child = worker.function("double", { version, input: z.int(), output: z.int() }, (n) => 2 * n);
  const options = { version, input: z.object({ url: z.string() }), uses: [echo, child, httpTask, go] };
  const tour = worker.function("tour", options, async ({ url }, ctx) => {
    const [now, keys] = [await ctx.now(), Object.keys(await ctx.step("object", () => ({ b: 1, a: 2 })))];
    await ctx.publish("status", { now, keys, id: ctx.uuid("id") });
    await Promise.all([ctx.sleep("nap", 1), ctx.sleepUntil("nap", now)]);
    return [
      await ctx.call("echo", echo, ["${input}", 2n ** 60n]),
      await ctx.call("child", child, 21),
      (await ctx.call("get", httpTask, { method: "GET", url })).body,
      await ctx.waitForSignal("wait", go, { timeout: 1 }).catch(codeOf),
      await ctx.scope("slow", () => ctx.sleep("nap", "1d"), { deadline: 1 }).catch(codeOf),
    ];
  });
  const execution = await node.start(t, worker, tour, { url: `http://127.0.0.1:${server.address().port}` });
  await eventOf(execution, "WorkflowCompleted");
  assert.deepEqual(await execution.result(), [
    ["${input}", 2n ** 60n],
    42,
    "pong",
    "AWAIT_TIMEOUT",
    "DEADLINE_EXCEEDED",
  ]);
  const { timestamp_ms: recordedMs } = await eventOf(execution, "StepSucceeded", "main.now@1");
  assert.equal(Date.parse((await execution.query("status")).now), recordedMs);
  await assert.rejects(node.client.start("tour", { url: 1 }), { code: "INVALID_INPUT" });
});

test("tasks and inline steps share the slots", async (t) => {
  const worker = node.worker({ slots: 3 });
  let [running, most] = [0, 0];
  const full = deferred();
  const work = async (n) => {
    most = Math.max(most, ++running);
    if (running === 3) full.resolve();
    await full.promise.then(setImmediate);
    running--;
    return n;
  };
  const task = worker.task("work", { version }, work);
  const fan = worker.function("fan", { version, uses: [task] }, (_, ctx) =>
    Promise.all(range(20).map((key) => (key % 2 ? ctx.step("a", work, key, { key }) : ctx.call("b", task, key)))),
  );
  const all = [await node.start(t, worker, fan), ...(await Promise.all(range(4).map(() => node.client.start("fan"))))];
  for (const execution of all) assert.deepEqual(await execution.result(), range(20));
  assert.equal(most, 3);
});

test("large updates and journals are split, and a long replay advises repeat", async (t) => {
  const [warnings, replays] = [[], []];
  const onReplay = (replay) => replays.push(replay);
  const worker = node.worker({ onReplay, logger: { info() {}, warn: (message) => warnings.push(message) } });
  const large = worker.function("large", { version, uses: [go] }, async (_, ctx) => {
    await Promise.all(range(1_010).map((n) => ctx.publish("value", n < 5 ? "x".repeat(900_000) : n)));
    await ctx.waitForSignal("wait", go);
  });
  const execution = await node.start(t, worker, large);
  await eventOf(execution, "StepAdded", "main.wait@1");
  await execution.stopWorker();
  serve(t, worker);
  await execution.signal("go");
  await execution.result();
  assert.match(warnings.join(), /replaying 1011 steps; use ctx.repeat/);
  assert.deepEqual(replays.at(-1), { function: "large", steps: 1_011 });
});

test("an inline step is retried, times out, and fails with an unusable output", async (t) => {
  const worker = node.worker();
  const flaky = (_, { attempt }) => (attempt < 3 ? Promise.reject(new Failure("BUSY")) : attempt);
  const stuck = deferred();
  const failures = worker.function("failures", { version }, async (_, ctx) => [
    await ctx.step("flaky", flaky, null, { retry: { initialDelay: 1 } }),
    await ctx.step("stuck", () => stuck.promise, null, { timeout: 20, retry: { maxAttempts: 1 } }).catch(codeOf),
    await ctx.step("map", () => new Map()).catch(codeOf),
    await ctx.step("large", () => "x".repeat(3 << 20)).catch(codeOf),
    await ctx.step("deep", () => range(200).reduce((inner) => [inner])).catch(codeOf),
  ]);
  const codes = await (await node.start(t, worker, failures)).result();
  stuck.resolve();
  assert.deepEqual(codes, [3, "TIMEOUT", "INVALID_OUTPUT", "OUTPUT_TOO_LARGE", "INVALID_OUTPUT"]);
});

for (const maxIdleFunctions of [0, 10]) {
  test(`lost, cancelled and failed scopes are compensated, with ${maxIdleFunctions} idle functions`, async (t) => {
    const [worker, bank] = [node.worker({ maxIdleFunctions }), new Bank()];
    const compensate = bank.refundTask(worker);
    const scopes = worker.function("scopes", { version, uses: [compensate, go] }, async (_, ctx) => {
      const payAnd = (cents, next) => () => ctx.step("pay", bank.charge, cents, { compensate }).then(next);
      const [sleep, refuse] = [() => ctx.sleep("nap", "1d"), () => Promise.reject(new Failure("REFUSED"))];
      const held = ctx.scope("held", payAnd(1, sleep));
      const first = await ctx.race("race", { a: payAnd(2, sleep), b: payAnd(3, () => ctx.waitForSignal("wait", go)) });
      held.cancel();
      await ctx.step("lock", bank.charge, 4, { compensate: { target: compensate, always: true } });
      return [first, await held.catch(codeOf), await ctx.repeat("loop", null, payAnd(5, refuse)).catch(codeOf)];
    });
    const execution = await node.start(t, worker, scopes);
    for (const scope of ["held@1", "race@1.a@1"]) await eventOf(execution, "StepAdded", `main.${scope}.nap@1`);
    await execution.signal("go", 7);
    await eventOf(execution, "WorkflowCompleted");
    assert.deepEqual(await execution.result(), [{ winner: "b", value: 7 }, "STEP_CANCELLED", "REFUSED"]);
    assert.deepEqual([bank.calls.sort(), bank.charges], [[1, 2, 3, 4, 5], [3]]);
  });
}

test("a long repeat resumes at its open iteration", async (t) => {
  const [worker, bank, entered] = [node.worker({ parkAfterMs: 0 }), new Bank(), []];
  // A call of any other outer function would make the replay enter all iterations.
  const log = (iteration) => entered.push(iteration);
  const loop = worker.function("loop", { version, uses: [go] }, (_, ctx) =>
    ctx.repeat("round", 0, async (sum, iteration) => {
      log(iteration);
      const value = sum + (await ctx.step("pay", bank.charge, iteration));
      if (iteration === 20) await Promise.all(Array.from({ length: 30 }, () => ctx.now()));
      if (iteration === 20) await ctx.waitForSignal("wait", go);
      return { done: iteration === 21, value };
    }),
  );
  const execution = await node.start(t, worker, loop);
  await eventOf(execution, "StepSucceeded", "main.@1");
  await execution.signal("go");
  assert.equal(await execution.result(), 231);
  assert.deepEqual([entered.slice(18), bank.calls], [[19, 20, 20, 21], range(22).slice(1)]);
});

test("a pause holds the next step back, and a cancel stops the body and compensates", async (t) => {
  const [worker, bank, paused, started] = [node.worker(), new Bank(), deferred(), deferred()];
  const compensate = bank.refundTask(worker);
  const hold = (cents, task) => {
    started.resolve(bank.charge(cents, task));
    return once(task.signal, "abort");
  };
  const control = worker.function("control", { version, uses: [compensate] }, async (_, ctx) => {
    await ctx.step("pay", (cents, task) => paused.promise.then(() => bank.charge(cents, task)), 1, { compensate });
    await ctx.step("hold", hold, 2, { compensate }).finally(() => ctx.step("after", bank.charge, 3));
  });
  const execution = await node.start(t, worker, control);
  await eventOf(execution, "StepDispatched", "main.pay@1");
  paused.resolve(await execution.pause());
  await eventOf(execution, "StepSucceeded", "main.pay@1");
  assert.equal((await eventsOf(execution, "StepAdded")).length, 1);
  await execution.resume();
  await started.promise;
  await execution.cancel();
  await assert.rejects(execution.result(), { status: "CANCELLED" });
  assert.deepEqual([bank.calls, bank.charges], [[1, 2], []]);
});

test("a redrive retries a suspended step, and the step that has failed the run", async (t) => {
  const [worker, bank] = [node.worker(), new Bank()];
  const failure = new Failure("CLOSED", { retryable: false, details: { until: 9 } });
  const second = (cents, task) => (task.attempt === 1 ? Promise.reject(failure) : bank.charge(cents, task));
  const redrive = worker.function("redrive", { version }, async (_, ctx) => {
    await ctx.step("pay", second, 1, { onFailure: "suspend" });
    return ctx.step("pay", second, 2);
  });
  const execution = await node.start(t, worker, redrive);
  await eventOf(execution, "StepSuspended", "main.pay@1");
  await execution.redrive();
  await assert.rejects(execution.result(), { code: "CLOSED", details: { until: 9 } });
  await execution.redrive();
  assert.deepEqual([await execution.result(), bank.calls], [2, [1, 2]]);
});

test("a task limit holds an inline step back, without a slot or another activation", async (t) => {
  const [worker, bank] = [node.worker({ slots: 1, maxIdleFunctions: 0 }), new Bank()];
  const limit = (concurrency) =>
    node.client.stub.setLimit({ name: "pay", settings: { task: "limited.pay", concurrency } });
  const limited = worker.function("limited", { version }, (cents, ctx) => ctx.step("pay", bank.charge, cents));
  await limit(0);
  const all = [await node.start(t, worker, limited, 1), await node.client.start("limited", 2)];
  for (const execution of all) await eventOf(execution, "StepScheduled", "main.pay@1");
  assert.deepEqual(bank.calls, []);
  await limit(1);
  for (const execution of all) await execution.result();
  assert.deepEqual(bank.calls.sort(), [1, 2]);
  assert.equal((await eventsOf(all[0], "StepSucceeded")).filter(({ step }) => step.includes(".@")).length, 1);
});

test("a function receives a keyed signal, sends a signal and continues as new", async (t) => {
  const worker = node.worker({ slots: 1 });
  const paid = signalRef("paid", { keyed: true, payload: z.object({ cents: z.int() }) });
  const receiver = worker.function("receiver", { version, uses: [go] }, async ({ cents }, ctx) =>
    cents ? [cents, ctx.run] : ctx.continueAsNew(await ctx.waitForSignal("wait", go)),
  );
  const relay = worker.function("relay", { version, uses: [paid, sends(go)] }, async ({ to }, ctx) => {
    await ctx.sendSignal("send", go, to, await ctx.waitForSignal("wait", paid, { correlationKey: 17 }));
  });
  const execution = await node.start(t, worker, receiver);
  await node.client.deploy(relay);
  await node.client.start("relay", { to: execution.id });
  await node.client.signalByKey("relay", "paid", 17, { cents: 5 });
  assert.deepEqual(await execution.result(), [5, 2]);
});

test("the context inside a body and an undeclared task suspend the function", async (t) => {
  const worker = node.worker();
  const misuse = worker.function("misuse", { version }, ({ nested }, ctx) =>
    nested ? ctx.step("outer", () => ctx.sleep("inner", 1)) : ctx.call("call", taskRef("other", { version }), {}),
  );
  const all = [await node.start(t, worker, misuse, { nested: true }), await node.client.start("misuse")];
  const [nested, undeclared] = await Promise.all(all.map((execution) => eventOf(execution, "StepSuspended")));
  assert.match(nested.error.message, /the body of main.outer@1 uses the function's context at functions.test.js:\d+/);
  assert.match(undeclared.error.message, /`other` is not in the function's `uses.tasks`/);
});

test("a function that only has a long sleep parks at once", async (t) => {
  const worker = node.worker({ parkAfterMs: 3_600_000 });
  const sleeper = worker.function("sleeper", { version }, (_, ctx) => ctx.sleep("nap", "1d"));
  await eventOf(await node.start(t, worker, sleeper), "StepSucceeded", "main.@1");
});
