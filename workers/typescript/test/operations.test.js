import assert from "node:assert/strict";
import { after, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { context, SpanKind, SpanStatusCode } from "@opentelemetry/api";
import { AsyncLocalStorageContextManager } from "@opentelemetry/context-async-hooks";
import { InMemorySpanExporter, SimpleSpanProcessor, TracerProvider } from "@opentelemetry/sdk-trace";
import { Client, Failure, Worker } from "orbit-sdk";
import { tracingInterceptor } from "orbit-sdk/otel";
import { DevNode } from "orbit-sdk/testing";
import { logger, oneStep, version } from "./support.js";

const node = await DevNode.start();
const { client } = node;
after(() => node.stop());

const approval = (name) => `
name: ${name}
version: 1.0.0
attributes: {large: {type: boolean, value: "input.cents > 100"}}
signals: {approve: {}}
steps: [{id: wait, await: {signal: approve}}]
result: "\${steps.wait.output}"`;
await client.deploy(`${approval("approval")}\n---${approval("listed")}`);

async function collect(iterable, select = (item) => item) {
  const items = [];
  for await (const item of iterable) items.push(select(item));
  return items;
}

async function deployTask(name, handler, options) {
  await client.deploy(oneStep(name));
  const worker = new Worker("127.0.0.1:1", { logger, ...options });
  worker.task(name, { version }, handler);
  node.run(worker);
}

test("created tells a start from a repeat", async () => {
  for (const created of [true, false]) {
    assert.equal((await client.start("approval", { cents: 1 }, { id: "a" })).created, created);
  }
  const options = { signalName: "approve", payload: { by: "ann" } };
  for (const id of ["a", "b"]) {
    const execution = await client.signalWithStart("approval", { cents: 1 }, { id, ...options });
    assert.deepEqual([execution.created, await execution.result()], [id === "b", { by: "ann" }]);
  }
});

test("pause, resume, history, runs, units and delete", async () => {
  const execution = await client.start("approval", { cents: 1 });
  await execution.pause();
  await execution.signal("approve");
  assert.equal((await execution.state()).status, "PAUSED");
  await execution.resume();
  await execution.result();
  const events = await collect(execution.history({ pageSize: 2 }));
  assert.ok(events.length > 4 && events.every(({ seq }, index) => seq === index + 1));
  assert.deepEqual(await collect(execution.history({ from: 3 })), events.slice(2));
  assert.deepEqual(await collect(execution.runs(), ({ status }) => status), ["COMPLETED"]);
  assert.deepEqual(await collect(execution.units(), ([key]) => key), ["wait"]);
  assert.deepEqual(await collect(execution.units({ prefix: "other" })), []);
  await execution.delete();
  await assert.rejects(execution.state(), { code: /NOT_FOUND/ });
});

test("a redrive retries or resolves, and the history has the stack trace", async () => {
  await deployTask("broken", () => Promise.reject(new RangeError("boom")));
  const execution = await client.start("broken", { value: 1 });
  for (const options of [{}, { steps: ["only"], action: "resolve", output: 7 }]) {
    const { code, details } = await execution.result().catch((error) => error);
    assert.equal(code, "UNHANDLED_ERROR");
    assert.match(details.stack, /^RangeError: boom\n.*operations\.test\.js/);
    await execution.redrive(options);
  }
  assert.equal(await execution.result(), 7);
  await assert.rejects(execution.redrive({ steps: [] }), /steps is empty/);
});

test("lists and counts are paged and filtered", async () => {
  const workflow = "listed";
  const ids = async (filter) =>
    (await collect(client.listExecutions({ workflow, ...filter }, { pageSize: 1 }), ({ id }) => id)).sort();
  for (const n of [0, 1, 2]) await client.start(workflow, { cents: 100 * n }, { id: `e${n}` });
  await client.execution("e1").pause();
  await client.execution("e2").cancel({ force: true });
  while ((await ids({ status: "cancelled" })).length === 0) await sleep(20);

  const later = new Date(Date.now() + 86_400_000);
  assert.deepEqual(await ids({ until: later }), ["e0", "e1", "e2"]);
  assert.deepEqual(await ids({ status: ["running", "PAUSED"] }), ["e0", "e1"]);
  assert.deepEqual(await ids({ attributes: { large: true } }), ["e2"]);
  assert.deepEqual([await ids({ since: later }), await ids({ attention: true })], [[], []]);
  const count = await client.countExecutions({ workflow, status: ["running", "paused"] });
  assert.deepEqual(count, { count: 2, atLeast: false });
  const warned = new Promise((resolve) => process.once("warning", resolve));
  await client.countExecutions({ workflow: "missing" });
  assert.match((await warned).message, /there is no workflow `missing`/);
  await assert.rejects(ids({ state: "running" }), /unknown filter "state"/);
  await assert.rejects(ids({ status: [] }), /status is empty/);
});

test("the stub reaches other methods", async () => {
  assert.ok((await client.stub.listWorkflows({})).workflows.some(({ name }) => name === "approval"));
  await assert.rejects(client.stub.getInput({ executionId: "missing" }), { code: /NOT_FOUND/ });
  await assert.rejects(client.stub.getInput({ run: -1 }), { name: "Error", message: /uint32/ });
});

test("client, task and handler spans share one trace", async (t) => {
  context.setGlobalContextManager(new AsyncLocalStorageContextManager());
  const exporter = new InMemorySpanExporter();
  const provider = new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] });
  const interceptors = [tracingInterceptor(provider)];
  const handler = () => {
    provider.getTracer("app").startSpan("inner").end();
    throw new Failure("REFUSED", { message: "secret", retryable: false });
  };
  await deployTask("traced", handler, { interceptors });
  const traced = new Client(node.address, { interceptors });
  t.after(() => traced.close());
  await assert.rejects((await traced.start("traced", { value: 1 }, { id: "t" })).result(), { code: "REFUSED" });

  await provider.forceFlush();
  const names = ["orbit.api.v1.OrbitService/StartExecution", "task traced", "inner"];
  const [start, task, inner] = names.map((name) => exporter.getFinishedSpans().find((span) => span.name === name));
  assert.deepEqual(start.attributes, { "orbit.execution.id": "t", "orbit.workflow.name": "traced" });
  assert.equal(task.spanContext().traceId, start.spanContext().traceId);
  assert.equal(inner.parentSpanContext.spanId, task.spanContext().spanId);
  assert.deepEqual([task.kind, task.status, task.events], [SpanKind.CONSUMER, { code: SpanStatusCode.ERROR }, []]);
  assert.deepEqual([task.attributes["error.type"], task.attributes["orbit.step.key"]], ["REFUSED", "only"]);
});

test("a test node that cannot start says why", async () => {
  await assert.rejects(DevNode.start({ binary: "./missing" }), /cannot run .*ORBIT_BIN/);
  await assert.rejects(DevNode.start({ args: ["--no-such-flag"] }), /did not become ready.*no-such-flag/s);
});

test("schedules and delayed starts", async () => {
  const [workflow, input] = ["scheduled", { cents: 1 }];
  await client.deploy(approval(workflow));
  const startsAt = async (options) => (await (await client.start(workflow, input, options)).state()).start_at_ms;
  assert.equal(await startsAt({ startAt: new Date("2100") }), Date.UTC(2100));
  assert.ok((await startsAt({ startAfterMs: 3_600_000 })) > Date.now());

  const schedule = client.schedule("leap");
  const created = await schedule.create({ workflow, input, cron: "0 9 29 2 *", timezone: "Asia/Tokyo", jitter: "1s" });
  const { revision } = created;
  assert.equal(created.nextTimes[0].getUTCHours(), 0);
  const updated = await schedule.update({ jitter: "" }, { revision });
  assert.deepEqual(updated.settings, { ...created.settings, input, jitter: undefined });
  await assert.rejects(schedule.update({ overlap: "allow" }, { revision }), { code: "SCHEDULE_CONFLICT" });
  await assert.rejects(schedule.update({ timeZone: "UTC" }), /unknown schedule setting/);
  await schedule.pause();
  assert.ok((await schedule.state()).settings.paused);
  await schedule.resume();
  await client.schedule("other").create({ workflow, input, interval: "1h", paused: true });
  const listed = client.listSchedules({ workflow }, { pageSize: 1 });
  assert.deepEqual(await collect(listed, ({ settings }) => settings.paused), [false, true]);

  const execution = await schedule.trigger();
  await execution.signal("approve");
  assert.deepEqual(await collect(client.listExecutions({ schedule: "leap" }), ({ id }) => id), [execution.id]);
  assert.equal(await schedule.backfill(new Date("2020"), new Date("2025")), 2);
  const sent = [];
  const record = (call, next) => {
    sent.push(call.request);
    return next(call);
  };
  const recorded = new Client(node.address, { interceptors: [{ call: record }] });
  await recorded.schedule("leap").backfill(new Date("2016"), new Date("2017"), { keepLive: true });
  await recorded.signalWithStart(workflow, input, { id: "k", signalName: "approve", priority: 1, fairnessKey: "a" });
  recorded.close();
  assert.deepEqual([sent[0].keepLive, sent[1].start.priority, sent[1].start.fairnessKey], [true, 1, "a"]);
  await schedule.delete();
  await assert.rejects(schedule.state(), { code: "SCHEDULE_NOT_FOUND" });
});
