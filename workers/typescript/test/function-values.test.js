// Values that must be the same in every replay, and the retries and starts that the worker arranges.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { test } from "node:test";
import { z } from "zod";
import { Failure, signalRef } from "../dist/src/index.js";
import { eventOf, eventsOf, sharedNode, sharedWorker } from "./function-support.js";
import { version } from "./support.js";

const node = sharedNode();
const go = signalRef("go");
const tagged = signalRef("tagged", { payload: z.object({ tag: z.string().default(randomUUID) }) });
const Order = z.object({
  id: z.string().default(() => randomUUID()),
  day: z.string().default(() => new Date().toISOString().slice(0, 10)),
  ms: z.number().default(Date.now),
  currency: z.string().default("EUR"),
});
const quickly = { initialDelay: 0 };

class Declined extends Error {}
class Blocked extends Failure {
  constructor() {
    super("BLOCKED");
  }
}
const ERRORS = { plain: () => new Declined("no funds"), declared: () => new Blocked() };

const { start } = sharedWorker(node, [go, tagged], {
  defaults: {
    input: Order,
    async code({ ctx, input, note }) {
      const { tag } = await ctx.waitForSignal("tag", tagged);
      await ctx.step("store", note, { ...input, tag });
      await ctx.waitForSignal("wait", go);
      return { ...input, tag };
    },
  },
  async flag({ ctx, act }) {
    const order = { isPaid: false };
    const markPaid = () => void (order.isPaid = true);
    for (const key of [1, 2])
      await ctx.scope("pay", async () => (await act("charge"), key === 1 && markPaid()), { key });
    await ctx.waitForSignal("wait", go);
    if (!order.isPaid) await act("charge");
  },
  async counter({ ctx }) {
    let total = 0;
    await ctx.repeat("round", null, async (_, number) => {
      total += (await Promise.all(Array.from({ length: 30 }, () => ctx.now()))).length;
      if (number === 20) await ctx.waitForSignal("wait", go);
      return { done: number === 20, value: null };
    });
    return total;
  },
  async dates({ ctx }) {
    const output = z.coerce.date();
    const dates = [
      await ctx.step("step", () => new Date(5), { output }),
      await ctx.scope("scope", () => new Date(6), { output }),
    ];
    await ctx.sleep("overdue", -1);
    await ctx.publish("lastDates", dates.map(Number));
    return ctx.step("sendEmail", () => "sent");
  },
  retried: ({ ctx, input, act, refund: compensate }) =>
    ctx.scope(
      "book",
      async () => {
        await act("hold", { compensate });
        if (input.throws) throw new Blocked();
        await ctx.step(
          "confirm",
          (_, { stepId }) => (stepId.includes(input.worksIn) ? null : Promise.reject(ERRORS[input.error]())),
          { retry: { maxAttempts: 1 } },
        );
        return "booked";
      },
      { retry: { ...quickly, nonRetryable: input.isFinal ? [Declined, Blocked] : [] } },
    ),
  final: ({ ctx, input, note }) =>
    ctx.step("pay", (_, task) => (note("try", task), Promise.reject(ERRORS[input]())), {
      retry: { ...quickly, nonRetryable: [Declined, Blocked, "OTHER"] },
    }),
  child: ({ ctx, input }) => ctx.waitForSignal("wait", go).then(() => input),
  async parent({ ctx, definitions }) {
    const ids = [
      await ctx.start("audit", definitions.child, 1),
      await ctx.start("audit", definitions.child, 2, { id: "own" }),
    ];
    await ctx.sleep("pause", 1);
    return ids;
  },
  async starts_twice({ ctx, definitions }) {
    await ctx.start("audit", definitions.child, 1, { id: "twice" });
    return ctx.start("audit", definitions.child, 1, { id: "twice" }).catch((error) => error.code);
  },
});

test("a start with an unknown outcome accepts only its own execution", async (t) => {
  async function loseFirstResult(input, { attempt, stepId }, next) {
    if (attempt > 1 || !stepId.includes(".start@")) return next(input);
    await next(input).catch(() => {});
    throw new Error("connection lost");
  }
  const worker = node.worker({ interceptors: [{ task: loseFirstResult }] });
  const child = worker.function("unknown_child", { version }, async () => null);
  const parent = worker.function("unknown_start", { version, uses: [child] }, async (_, ctx) => {
    const options = { id: "unknown", retry: { initialDelay: 1 } };
    await ctx.start("start", child, 1, options);
    await ctx.sleep("age", 300);
    return ctx.start("start", child, 1, options).catch((error) => error.code);
  });
  await node.client.deploy(child);
  assert.equal(await (await node.start(t, worker, parent)).result(), "EXECUTION_EXISTS");
});

test("a redrive does not accept an older execution", async (t) => {
  const worker = node.worker();
  const child = worker.function("redriven_child", { version }, async () => null);
  const parent = worker.function("redriven_start", { version, uses: [child] }, async (_, ctx) => {
    for (let turn = 0; turn < 2; turn++) await ctx.start("start", child, 1, { id: "redriven" });
  });
  await node.client.deploy(child);
  const execution = await node.start(t, worker, parent);
  await assert.rejects(execution.result(), /exists already/);
  await execution.redrive();
  await assert.rejects(execution.result(), /exists already/);
});

test("a start fails if its id belongs to an older execution", async () => {
  await (await start("child")).cancel();
  assert.equal(await (await start("starts_twice", null)).result(), "EXECUTION_EXISTS");
});

test("each run gets its own generated defaults, keeps them in a replay, and deploys again", async () => {
  const orders = [];
  for (const execution of [await start("defaults", {}), await start("defaults", {})]) {
    await execution.signal("tagged");
    await eventOf(execution, "StepAdded", "main.wait@1");
    await execution.signal("go");
    await eventOf(execution, "WorkflowCompleted");
    orders.push(await execution.result());
    assert.deepEqual(execution.effects, [orders.at(-1)]);
  }
  for (const field of ["id", "tag"]) assert.notEqual(orders[0][field], orders[1][field]);
  const { properties } = JSON.parse((await node.client.stub.getWorkflow({ name: "defaults" })).document).input;
  assert.deepEqual(
    Object.values(properties).flatMap((it) => it.default ?? []),
    ["EUR"],
  );
});

for (const [name, wait, outcome] of [
  ["flag", "main.wait@1", [null, ["charge", "charge"]]],
  ["counter", "main.round@1#20.wait@1", [600, []]],
]) {
  test(`a replay keeps what finished blocks have put into an outer ${name}`, async () => {
    const execution = await start(name);
    await eventOf(execution, "StepAdded", wait);
    await eventOf(execution, "StepSucceeded", "main.@1");
    await execution.signal("go");
    assert.deepEqual([await execution.result(), execution.effects], outcome);
  });
}

test("output schemas, overdue sleeps and names in camel case work", async () => {
  const execution = await start("dates");
  await eventOf(execution, "WorkflowCompleted");
  await eventOf(execution, "StepSucceeded", "main.send_email@1");
  assert.deepEqual(await execution.query("lastDates"), [5, 6]);
});

test("a scope is compensated and retried, until its attempts are used up", async () => {
  const [second, never] = [
    await start("retried", { error: "plain", worksIn: "attempt@2" }),
    await start("retried", { error: "declared" }),
  ];
  assert.deepEqual([await second.result(), second.effects], ["booked", ["hold", "refund", "hold"]]);
  await assert.rejects(never.result(), { code: "BLOCKED" });
  assert.deepEqual(never.effects, Array(3).fill(["hold", "refund"]).flat());
});

test("an error class ends the retries of a step and of a scope", async () => {
  for (const [error, code] of [
    ["plain", "UNHANDLED_ERROR"],
    ["declared", "BLOCKED"],
  ]) {
    const [step, scope] = [await start("final", error), await start("retried", { error, isFinal: true })];
    for (const execution of [step, scope]) await assert.rejects(execution.result(), { code });
    assert.deepEqual([step.effects, scope.effects], [["try"], ["hold", "refund"]]);
  }
  const thrown = await start("retried", { throws: true, isFinal: true });
  await assert.rejects(thrown.result(), { code: "BLOCKED" });
  assert.deepEqual(thrown.effects, ["hold", "refund"]);
});

test("a started execution outlives its starter", async () => {
  await (await start("child")).cancel();
  const parent = await start("parent");
  const ids = await parent.result();
  assert.match(ids.join(), /^parent-\d+-audit-[\da-f]{16},own$/);
  assert.equal((await eventsOf(parent, "StepAdded")).length, 3);
  for (const [index, id] of ids.entries()) {
    await node.client.execution(id).signal("go");
    assert.equal(await node.client.execution(id).result(), index + 1);
  }
});
