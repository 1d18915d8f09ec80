// Releases that must need no redrive: overlapping workers, harmless edits and bundles.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { test } from "node:test";
import { join } from "node:path";
import { buildSync } from "esbuild";
import { z } from "zod";
import { Failure, signalRef, taskRef } from "../dist/src/index.js";
import { Bank, eventOf, eventsOf, sharedNode } from "./function-support.js";
import { deferred, serve, tempDir, version } from "./support.js";

const node = sharedNode();
const go = signalRef("go");

test("an old worker passes on a run that has a new step", async (t) => {
  const [bank, connected] = [new Bank(), deferred()];
  let oldReplays = 0;
  const old = node.worker({ onReplay: () => oldReplays++, onMetric: connected.resolve });
  const current = node.worker({ maxIdleFunctions: 0 });
  const options = { version, uses: [go] };
  const rest = async (ctx) => {
    while (await ctx.waitForSignal("wait", go));
    await ctx.step("pay", bank.charge, 2);
  };
  old.function("overlap", options, (_, ctx) => rest(ctx));
  const added = current.function("overlap", options, (_, ctx) =>
    ctx.step("fraud", bank.charge, 1, { late: "skip" }).then(() => rest(ctx)),
  );
  const execution = await node.start(t, current, added);
  await eventOf(execution, "StepAdded", "main.wait@1");
  serve(t, old);
  await connected.promise;
  for (let round = 2; oldReplays === 0; round++) {
    await execution.signal("go", true);
    await eventOf(execution, "StepAdded", `main.wait@${round}`);
  }
  await execution.signal("go", false);
  await eventOf(execution, "WorkflowCompleted");
  assert.deepEqual(bank.calls, [1, 2]);
});

test("stable keys refuse a repeat of a charge that stands", async (t) => {
  const bank = new Bank();
  const define = (worker, options) =>
    worker.function("stable", { version, ...options }, (_, ctx) => ctx.step("pay", bank.charge, 5));
  const worker = node.worker();
  const execution = await node.start(t, worker, define(worker, { stableKeys: true, retainOpenItems: true }));
  await execution.result();
  await execution.delete();
  await assert.rejects(node.client.start("stable", undefined, { id: execution.id }), { code: "EXECUTION_EXISTS" });
  for (const options of [{ stableKeys: true }, { retainOpenItems: true }]) {
    await assert.rejects(node.client.deploy(define(node.worker(), options)), { code: "DEFINITION_CONFLICT" });
  }
});

test("a new null property, another published text and new descriptions need no declaration", async (t) => {
  const bank = new Bank();
  const release = (worker, text, extra) => {
    const Item = z.object({ sku: z.string().describe(text), gift: z.null(), ...extra });
    const uses = [go, taskRef("pack", { version, input: Item })];
    const input = z.object({ description: z.string().describe(text) }).describe(text);
    return worker.function("edited", { version, input, uses }, async (_, ctx) => {
      await ctx.step("pay", bank.charge, [Item.parse({ sku: "a", gift: null })]);
      await ctx.publish("status", text);
      await ctx.waitForSignal("wait", go);
    });
  };
  const [first, second] = [node.worker(), node.worker()];
  const execution = await node.start(t, first, release(first, "paid"), { description: "" });
  await eventOf(execution, "StepAdded", "main.wait@1");
  await execution.stopWorker();
  const warnings = await node.client.deploy(release(second, "Paid!", { note: z.string().nullable().default(null) }));
  assert.match(warnings.join(), /edited 1.0.0 keeps its registered document/);
  serve(t, second);
  await execution.signal("go");
  await eventOf(execution, "WorkflowCompleted");
  assert.equal(bank.calls.length, 1);
  await assert.rejects(node.client.deploy(release(node.worker(), "paid", { note: z.string() })), {
    code: "DEFINITION_CONFLICT",
  });
});

test("a function that finds all slots held by timed-out bodies shows that as its error", async (t) => {
  const [worker, stuck] = [node.worker({ slots: 1 }), deferred()];
  t.after(() => stuck.resolve());
  const { setTimeout } = globalThis;
  t.mock.method(globalThis, "setTimeout", (work, ms, ...rest) =>
    setTimeout(work, String(work).includes("onOverdue") ? 0 : ms, ...rest),
  );
  const stalls = worker.function("stalls", { version, uses: [go] }, async (timeout, ctx) => {
    await ctx.step("work", () => stuck.promise, null, { timeout, retry: { maxAttempts: 1 } }).catch(() => {});
    await ctx.waitForSignal("wait", go);
  });
  const first = await node.start(t, worker, stalls, 200);
  await eventOf(first, "StepFailed", "main.work@1");
  const second = await node.client.start("stalls", "1h");
  assert.equal((await eventOf(second, "StepAttemptFailed", "main.@1")).error.code, "WORKER_STALLED");
});

for (const [format, banner] of [
  ["cjs", ""],
  ["esm", 'import { createRequire } from "node:module"; const require = createRequire(import.meta.url);'],
]) {
  test(`a worker runs from a single ${format} bundle, and then exits`, async () => {
    const outfile = join(tempDir(), `worker.${format === "cjs" ? "cjs" : "mjs"}`);
    const options = { bundle: true, platform: "node", sourcemap: "inline", minify: format === "esm" };
    buildSync({ ...options, entryPoints: ["test/bundled-worker.js"], format, banner: { js: banner }, outfile });
    const flags = format === "cjs" ? ["--enable-source-maps"] : [];
    const output = execFileSync(process.execPath, [...flags, outfile, node.address, format], { encoding: "utf8" });
    assert.match(output, /^Hello\nFUNCTION_INVALID: the code never handles the failure REFUSED/);
    if (format !== "cjs") return;
    assert.match(output, /calls Date.now\(\) at bundled-worker.js:\d+/);
    const [{ spec }] = await eventsOf(node.client.execution("cjs-greet"), "StepAdded");
    assert.match(spec.source, /^bundled-worker.js:\d+$/);
  });
}

const decline = () => Promise.reject(new Failure("DECLINED", { retryable: false }));

test("an open step gets no input that its compensation lacks", async (t) => {
  const [bank, old, current] = [new Bank(), node.worker(), node.worker()];
  const define = (worker, body, cents, options) => {
    const compensate = bank.refundTask(worker);
    const code = (_, ctx) => ctx.step("charge", body, cents, { compensate, ...options });
    return worker.function("repriced", { version, uses: [compensate] }, code);
  };
  const execution = await node.start(t, old, define(old, decline, 100, { onFailure: "suspend" }));
  await eventOf(execution, "StepSuspended", "main.charge@1");
  await execution.stopWorker();
  define(current, bank.charge, 55, { was: "charge" });
  serve(t, current);
  await execution.redrive();
  for await (const { event } of execution.stream())
    if (event?.type === "StepSuspended" && event.step.includes(".@")) break;
  assert.deepEqual(bank.calls, []);
  const { error } = (await eventsOf(execution, "StepSuspended")).at(-1);
  assert.match(error.message, /its compensation would get the recorded input 100/);
});

test("a failed late step is named", async (t) => {
  const [old, current] = [node.worker(), node.worker()];
  const define = (worker, before) =>
    worker.function("fee", { version, uses: [go] }, async (_, ctx) => {
      await before(ctx);
      await ctx.waitForSignal("wait", go);
    });
  const execution = await node.start(
    t,
    old,
    define(old, () => {}),
  );
  await eventOf(execution, "StepAdded", "main.wait@1");
  await execution.stopWorker();
  define(current, (ctx) => ctx.step("fee", decline, 1, { late: "run" }));
  serve(t, current);
  await execution.signal("go");
  const { error } = await eventOf(execution, "StepSuspended");
  assert.match(error.message, /the late step main.fee@1 has failed with DECLINED/);
});

test("a start outlasts refusals of the cluster", async (t) => {
  const refuse = (input, task, next) =>
    task.attempt <= 3 && task.stepId.includes(".start@") ? Promise.reject(new Failure("OVERLOADED")) : next(input);
  const worker = node.worker({ interceptors: [{ task: refuse }] });
  const child = worker.function("refused_child", { version }, async () => 1);
  const parent = worker.function("refused", { version, uses: [child] }, (_, ctx) => ctx.start("start", child, 0));
  const id = await (await node.start(t, worker, parent)).result();
  assert.equal(await node.client.execution(id).result(), 1);
});

test("an execution that is started again has the same keys", async (t) => {
  async function loseFirstStart(input, { attempt, stepId }, next) {
    const output = await next(input);
    if (attempt > 1 || !stepId.includes(".start@")) return output;
    await node.client.execution(output).result();
    await node.client.execution(output).delete();
    throw new Error("connection lost");
  }
  const [bank, worker] = [new Bank(), node.worker({ interceptors: [{ task: loseFirstStart }] })];
  const child = worker.function("lost_child", { version }, (cents, ctx) => ctx.step("charge", bank.charge, cents));
  const start = (_, ctx) => ctx.start("start", child, 1, { retry: { initialDelay: 1 } });
  const execution = await node.start(t, worker, worker.function("lost", { version, uses: [child] }, start));
  await node.client.execution(await execution.result()).result();
  assert.deepEqual([bank.calls, bank.charges], [[1, 1], [1]]);
});

test("a redrive emits the warnings of the node", async () => {
  const steps = "[{id: a, sleep: 1h}, {id: b, await: {signal: go, timeout: 1ms}}]";
  await node.client.deploy(`name: partly\nversion: 1.0.0\nsignals: {go: {}}\nsteps: ${steps}`);
  const execution = await node.client.start("partly");
  await eventOf(execution, "WorkflowFailed");
  const warned = once(process, "warning");
  await execution.redrive({ steps: "b" });
  assert.match((await warned)[0].message, /also run again: `a`/);
});
