import assert from "node:assert/strict";
import { test } from "node:test";
import { BodyTimes } from "../dist/src/functions/body-times.js";
import { FunctionHost } from "../dist/src/functions/host.js";
import { Failure, signalRef } from "../dist/src/index.js";
import { eventOf, eventsOf, sharedNode } from "./function-support.js";
import { deferred, serve, version } from "./support.js";

const node = sharedNode();
const go = signalRef("go");

/** Starts functions that wait for a signal before their step, and one whose body then blocks the only slot. */
async function blockedWorker(t, name, inputs) {
  t.mock.method(BodyTimes.prototype, "areQuick", () => true);
  const [worker, started, gate, ran, all] = [node.worker({ slots: 1 }), deferred(), deferred(), [], []];
  t.after(() => gate.resolve());
  const block = () => (started.resolve(), gate.promise);
  const code = async (options, ctx) => {
    if (options.blocks) return ctx.step("block", block);
    await ctx.waitForSignal("wait", go);
    await ctx.step("work", (_, task) => ran.push(task.executionId), null, options);
  };
  await node.client.deploy(worker.function(name, { version, uses: [go] }, code));
  serve(t, worker);
  for (const input of inputs) all.push(await node.client.start(name, input));
  for (const execution of all) await eventOf(execution, "StepAdded", "main.wait@1");
  await node.client.start(name, { blocks: true });
  await started.promise;
  const dispatched = [];
  for (const execution of all) {
    await execution.signal("go");
    await eventOf(execution, "StepScheduled", "main.work@1");
    dispatched.push((await eventsOf(execution, "StepDispatched")).some(({ step }) => step === "main.work@1"));
  }
  return { all, dispatched, ran, gate };
}

test("a bounded number of quick steps wait in the worker, and a cancelled one never starts", async (t) => {
  const { all, dispatched, ran, gate } = await blockedWorker(t, "quick", Array(9).fill({}));
  assert.deepEqual([dispatched, ran], [[...Array(8).fill(true), false], []]);
  // Without a compensation, the run ends before the worker has the cancel.
  const [stopped, { send }] = [deferred(), FunctionHost.prototype];
  t.mock.method(FunctionHost.prototype, "send", function (command) {
    if (command.outcome?.errorCode === "STOPPED") stopped.resolve();
    send.call(this, command);
  });
  await Promise.all([all.shift().cancel(), stopped.promise]);
  gate.resolve();
  for (const execution of all) await execution.result();
  assert.deepEqual(ran.sort(), all.map(({ id }) => id).sort());
});

test("a step with a timeout is not dispatched before it has a slot", async (t) => {
  const { all, dispatched, gate } = await blockedWorker(t, "timed", [{ timeout: "1h" }, { heartbeatTimeout: "1h" }]);
  assert.deepEqual(dispatched, [false, false]);
  gate.resolve();
  for (const execution of all) await execution.result();
});

test("a step with a timeout is retried", async (t) => {
  const [worker, options] = [node.worker(), { timeout: "1h", retry: { initialDelay: 50 } }];
  const flaky = (_, { attempt }) => (attempt < 2 ? Promise.reject(new Failure("BUSY")) : attempt);
  const retried = worker.function("retried", { version }, (_, ctx) => ctx.step("flaky", flaky, null, options));
  assert.equal(await (await node.start(t, worker, retried)).result(), 2);
});

test("a function is quick only after quick activations", () => {
  const [times, definition] = [new BodyTimes(), {}];
  assert.ok(!times.areQuick(definition));
  times.record(definition, 1);
  assert.ok(times.areQuick(definition));
  times.record(definition, 1_000);
  assert.ok(!times.areQuick(definition) && !times.areAllQuick);
});
