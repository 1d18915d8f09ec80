import assert from "node:assert/strict";
import { once } from "node:events";
import { describe, test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { currentContext, logFields, Worker } from "orbit-sdk";
import { HeldTasks } from "../dist/src/session/held-tasks.js";
import { mockNode, mockTask } from "./mock-node.js";
import { deferred, launch, logger, serve, version } from "./support.js";

const text = (bytes) => Buffer.from(bytes).toString();

async function start(t, handler, options, welcome) {
  const worker = deferred();
  // Hooks run in order, and the worker must stop before its node.
  t.after(async () => (await worker.promise)());
  const node = await mockNode(t, undefined, welcome);
  const instance = new Worker(node.address, { logger, ...options });
  instance.task("task", { version }, handler);
  node.stopWorker = serve(t, instance);
  worker.resolve(node.stopWorker);
  await node.next("slots");
  return node;
}

async function startCareless(t) {
  const node = await mockNode(t);
  const worker = launch(process.execPath, ["test/careless-worker.js", node.address], { stdio: "ignore" });
  t.after(() => worker.stop());
  await node.next("slots");
  return { node, worker };
}

test("the welcome's limit applies, and a warning is logged", async (t) => {
  const warnings = [];
  const options = { logger: { ...logger, warn: (message) => warnings.push(message) } };
  const node = await start(t, (input) => input, options, { maxPayloadBytes: 5n });
  node.send({ warning: "DISK_FULL", tasks: [mockTask("a", "too long")] });
  assert.equal((await node.next("result")).errorCode, "OUTPUT_TOO_LARGE");
  await node.stopWorker();
  assert.equal(warnings[0], "the node warns: DISK_FULL");
  assert.match(warnings[1], /was refused: OUTPUT_TOO_LARGE: the output has 10 bytes/);
});

test("attempts with one idempotency key run in order, and a cancelled one never starts", async (t) => {
  const [order, release] = [[], deferred()];
  const node = await start(t, async (name) => {
    order.push(name);
    if (name === "first") await release.promise;
  });
  const attempts = ["first", "second", "third", "fourth"].map((name) => mockTask(name, name, { idempotencyKey: "k" }));
  node.send({ tasks: attempts, cancel: ["first", "second"] });
  const { token, errorCode } = await node.next("result");
  assert.deepEqual([token, errorCode], ["second", "STOPPED"]);
  node.send({ tasks: [mockTask("other", "other")] });
  await node.next("result");
  assert.deepEqual(order, ["first", "other"]);
  release.resolve();
  for (let n = 0; n < 3; n++) await node.next("result");
  assert.deepEqual(order, ["first", "other", "third", "fourth"]);
});

test("a handler learns why it was cancelled", async (t) => {
  const node = await start(t, (_, ctx) => once(ctx.signal, "abort").then(() => ctx.cancelReason));
  node.send({ tasks: [mockTask("a", null, { timeoutMs: 1n })] });
  assert.equal(text((await node.next("result")).output), '"timeout"');
  node.send({ tasks: [mockTask("b")], cancel: ["b"] });
  assert.equal(text((await node.next("result")).output), '"requested"');
});

test("a cancel just before the local timeout counts as a timeout", (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const reasons = [];
  const held = new HeldTasks(({ reason }) => reason && reasons.push(reason), assert.fail);
  held.start(mockTask("a", null, { timeoutMs: 200n }));
  held.cancel("a");
  assert.deepEqual(reasons, ["timeout"]);
});

test("a checkpoint from a handler's cleanup is saved before the worker unregisters", async (t) => {
  const started = deferred();
  const node = await start(t, async (_, ctx) => {
    started.resolve();
    await once(ctx.shuttingDown, "abort");
    const cancelledAtFirst = ctx.signal.aborted;
    await once(ctx.signal, "abort");
    await setImmediate();
    ctx.heartbeat([cancelledAtFirst, ctx.cancelReason]);
  });
  node.send({ tasks: [mockTask("a")] });
  await started.promise;
  await node.stopWorker();
  const methods = node.requests.map(([method]) => method);
  assert.deepEqual(methods, ["Work", "TaskHeartbeat", "Unregister"]);
  assert.equal(text(node.requests[1][2].details), '[false,"shutdown"]');
});

test("log fields follow each handler across awaits", async (t) => {
  const node = await start(t, (_, ctx) => setImmediate().then(() => currentContext() === ctx && logFields()));
  const fields = { workflow: "w", run: 2, attempt: 3 };
  node.send({ tasks: ["a", "b"].map((id) => mockTask(id, null, { ...fields, executionId: id, stepId: "s" })) });
  for (let n = 0; n < 2; n++) {
    const { token, output } = await node.next("result");
    assert.deepEqual(JSON.parse(text(output)), { ...fields, execution: token, step: "s", task: "task" });
  }
  assert.deepEqual(logFields(), {});
});

// Each of these waits out the two seconds that a cancelled handler gets.
describe("a careless handler", { concurrency: true }, () => {
  test("a handler's uncaught errors cost no slot, and the application's own still end the process", async (t) => {
    const { node, worker } = await startCareless(t);
    node.send({ tasks: ["late", "getter", "listener", "rejection", "callback"].map((name) => mockTask(name, name)) });
    node.send({ cancel: ["listener"] });
    const codes = {};
    for (let n = 0; n < 5; n++) await node.next("result").then(({ token, errorCode }) => (codes[token] = errorCode));
    const [getter, callback] = ["UNHANDLED_ERROR", "UNHANDLED_ERROR"];
    assert.deepEqual(codes, { late: undefined, getter, listener: "STOPPED", rejection: "FLOATING", callback });
    for (let free = 0; free < 5;) free += await node.next("slots");
    assert.equal(await worker.stop("SIGUSR2"), 1);
  });

  test("a handler that ignores its cancellation does not prevent the exit", async (t) => {
    const { node, worker } = await startCareless(t);
    node.send({ tasks: [mockTask("a", "stuck"), mockTask("b", "getter")] });
    await node.next("result");
    assert.equal(await worker.stop("SIGTERM"), 0);
    assert.equal(node.requests.at(-1)[0], "Unregister");
  });
});
