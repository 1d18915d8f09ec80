// Declared edits of code that reads what a listener writes.
import assert from "node:assert/strict";
import { test } from "node:test";
import { FunctionHistory } from "../dist/src/functions/history.js";
import { retiredOverlap } from "../dist/src/functions/overlaps.js";
import { signalRef } from "../dist/src/index.js";
import { eventOf, sharedNode } from "./function-support.js";
import { deferred, serve, version } from "./support.js";

const node = sharedNode();
const [price, close] = [signalRef("price"), signalRef("close")];
const uses = [price, close];
const echo = (value) => value;
const resultOf = async (execution) => (await eventOf(execution, "WorkflowCompleted")).output;

function followPrice(ctx) {
  const current = { price: 10 };
  void (async () => {
    for (;;) current.price = await ctx.waitForSignal("price", price);
  })();
  return current;
}

for (const late of ["skip", "run"]) {
  for (const inScope of [false, true]) {
    test(`the code after a late step sees no later signal: ${late}, in a scope: ${inScope}`, async (t) => {
      const release = (worker, isNew) =>
        worker.function(`late_${late}_${inScope}`, { version, uses }, async (_, ctx) => {
          const current = followPrice(ctx);
          // It stays open, and must hold nothing back.
          if (isNew) void ctx.waitForSignal("unused", price, { late }).catch(() => {});
          let total = 0;
          const month = async () => {
            await ctx.step("deliver", echo, 1);
            if (isNew) await ctx.step("track", echo, 1, { late });
            total += current.price;
            await ctx.step("bill", echo, total);
          };
          for (let n = 0; n < 2; n++) await (inScope ? ctx.scope("month", month) : month());
          await ctx.waitForSignal("close", close);
          await ctx.sleep("pause", 10);
          return total;
        });
      const [first, second] = [node.worker(), node.worker({ maxIdleFunctions: 0 })];
      const execution = await node.start(t, first, release(first, false));
      await eventOf(execution, "StepAdded", "main.close@1");
      await execution.stopWorker();
      await execution.signal("price", 99);
      await execution.signal("close");
      release(second, true);
      serve(t, second);
      assert.equal(await resultOf(execution), 20);
    });
  }
}

for (const during of ["survey", "close"]) {
  test(`retiring a step diverges only if a signal has overlapped it: during ${during}`, async (t) => {
    const surveyed = deferred();
    const release = (worker, retired) =>
      worker.function(`retire_${during}`, { version, uses, retired }, async (_, ctx) => {
        const current = followPrice(ctx);
        if (!retired) await ctx.step("survey", () => surveyed.promise);
        const agreed = current.price;
        await ctx.waitForSignal("close", close);
        return agreed;
      });
    const [first, second, third] = [node.worker(), node.worker(), node.worker()];
    const execution = await node.start(t, first, release(first));
    if (during === "close") surveyed.resolve();
    await eventOf(execution, "StepAdded", `main.${during}@1`);
    await execution.signal("price", 99);
    await eventOf(execution, "StepAdded", "main.price@2");
    surveyed.resolve();
    await eventOf(execution, "StepAdded", "main.close@1");
    await execution.stopWorker();
    await execution.signal("close");
    release(second, ["survey"]);
    const stop = serve(t, second);
    if (during === "close") return assert.equal(await resultOf(execution), 10);
    assert.match((await eventOf(execution, "StepSuspended")).error.message, /Keep "survey"/);
    await stop();
    release(third);
    serve(t, third);
    await execution.redrive();
    assert.equal(await execution.result(), 99);
  });
}

test("check finds an overlap that an older SDK has not recorded", () => {
  const signal = { type: "StepSucceeded", step: "main.price@1" };
  const survey = { type: "StepAdded", step: "main.survey@1", spec: { kind: "inline" } };
  const isFound = (middle) => {
    const history = new FunctionHistory();
    [
      { type: "StepScheduled", step: "main.@1" },
      { type: "StepAdded", step: "main.price@1", spec: { kind: "await" } },
      ...middle,
      { type: "StepSucceeded", step: "main.survey@1" },
    ].forEach((event, index) => history.add({ ...event, seq: index + 1 }));
    return !!retiredOverlap(history.openFunctions()[0].records, ["survey"]);
  };
  assert.deepEqual([isFound([survey, signal]), isFound([signal, survey])], [true, false]);
});
