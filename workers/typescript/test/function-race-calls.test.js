// Branches of `ctx.race` that only call a task or a child.
import assert from "node:assert/strict";
import { test } from "node:test";
import { z } from "zod";
import { Failure, signalRef, StepFailed, taskRef, workflowRef } from "../dist/src/index.js";
import { eventOf, eventsOf, sharedNode } from "./function-support.js";
import { deferred, serve, version } from "./support.js";

const node = sharedNode();
const [cancel, go] = [signalRef("cancel"), signalRef("go")];
const output = z.object({ cents: z.number().refine((it) => it > 0), currency: z.string().default("EUR") });
const FORMS = { direct: (call) => call, scope: (call) => async () => await call() };
let count = 0;

/** Serves a task, or a child that calls it, in a worker of its own. */
async function payments(t, kind, handler) {
  const [worker, name, started, release] = [node.worker(), `pay${count++}`, deferred(), deferred()];
  const keys = [];
  const task = worker.task(name, { version }, async (input, { idempotencyKey }) => {
    keys.push(idempotencyKey);
    started.resolve();
    await release.promise;
    return handler(input);
  });
  const child = worker.function(`${name}_child`, { version, uses: [task] }, (it, ctx) => ctx.call("pay", task, it));
  await node.client.deploy(child);
  t.after(() => release.resolve());
  serve(t, worker);
  const ref = kind === "task" ? taskRef(name, { version, output }) : workflowRef(child.name, { version, output });
  return { ref, keys, started: started.promise, release: release.resolve };
}

/** Starts an execution, and stops its worker once the payment has begun. */
async function leave(t, pay, code) {
  const name = `order${count++}`;
  const define = (worker, it) => worker.function(name, { version, uses: [pay.ref, cancel, go] }, (_, ctx) => it(ctx));
  const first = node.worker();
  const execution = await node.start(t, first, define(first, code));
  await pay.started;
  await execution.stopWorker();
  const added = await eventsOf(execution, "StepAdded");
  return Object.assign(execution, {
    call: added.find(({ spec }) => spec.target === pay.ref.name).step,
    resume(edited = code) {
      const second = node.worker({ maxIdleFunctions: 0 });
      define(second, edited);
      serve(t, second);
    },
  });
}

const outputOf = async (execution) => (await eventOf(execution, "WorkflowCompleted")).output;
const race = (ctx, pay, others) =>
  ctx.race("first", { cancel: () => ctx.waitForSignal("wait", cancel), ...others, paid: pay });
const PAID = { winner: "paid", value: { cents: 5, currency: "EUR" } };

for (const kind of ["task", "child"]) {
  for (const other of ["sleep", "scope"]) {
    test(`a ${kind} beats a later signal while no worker runs, beside a ${other}`, async (t) => {
      const pay = await payments(t, kind, (cents) => ({ cents }));
      const execution = await leave(t, pay, async (ctx) => {
        const day = FORMS[other === "sleep" ? "direct" : "scope"](() => ctx.sleep("wait", "1d"));
        const first = await race(ctx, () => ctx.call("pay", pay.ref, 5), { day });
        await ctx.waitForSignal("go", go);
        return first;
      });
      pay.release();
      await eventOf(execution, "StepSucceeded", execution.call);
      await execution.signal("cancel");
      execution.resume();
      await eventOf(execution, "StepAdded", "main.go@1");
      await execution.signal("go");
      assert.deepEqual(await outputOf(execution), PAID);
    });
  }

  const decline = () => {
    throw new Failure("DECLINED", { message: "no funds", details: { left: 2 }, retryable: false });
  };
  for (const [problem, handler] of Object.entries({ failure: decline, "refused result": () => ({ cents: 0 }) })) {
    test(`the ${problem} of a ${kind} is the same error with and without a scope`, async (t) => {
      const pay = await payments(t, kind, handler);
      pay.release();
      const errors = [];
      for (const form of Object.values(FORMS)) {
        let caught;
        const worker = node.worker({ maxIdleFunctions: 0 });
        const code = (_, ctx) =>
          race(
            ctx,
            form(() => ctx.call("pay", pay.ref, 5)),
          ).catch((error) => Promise.reject((caught = error)));
        const definition = worker.function(`order${count++}`, { version, uses: [pay.ref, cancel] }, code);
        const { error } = await eventOf(await node.start(t, worker, definition), "WorkflowFailed");
        assert.ok(caught instanceof StepFailed);
        if (caught.details?.child_execution_id) caught.details.child_execution_id = "any";
        errors.push({ ...caught, name: caught.name, message: caught.message, failure: error.code });
      }
      assert.deepEqual(errors[0], errors[1]);
    });
  }
}

for (const isFinished of [false, true]) {
  test(`a call that is recorded in a scope keeps its key, race finished: ${isFinished}`, async (t) => {
    const pay = await payments(t, "task", (cents) => ({ cents }));
    const code = (form) => async (ctx) => {
      const first = await race(
        ctx,
        form(() => ctx.call("pay", pay.ref, 5)),
      );
      await ctx.waitForSignal("go", go);
      return first;
    };
    const execution = await leave(t, pay, code(FORMS.scope));
    assert.equal(execution.call, "main.first@1.paid@1.pay@1");
    if (isFinished) await execution.signal("cancel", 1);
    else pay.release();
    execution.resume(code(FORMS.direct));
    await eventOf(execution, "StepAdded", "main.go@1");
    await execution.signal("go");
    assert.deepEqual(await outputOf(execution), isFinished ? { winner: "cancel", value: 1 } : PAID);
    assert.equal(pay.keys.length, 1);
  });
}

for (const options of [{ was: "pay" }, { was: "charge", key: 7, late: "run" }]) {
  test(`a direct call accepts another input with ${JSON.stringify(options)}`, async (t) => {
    const pay = await payments(t, "task", (cents) => ({ cents }));
    const code = (cents) => (ctx) => {
      void ctx.waitForSignal("wake", go);
      return race(ctx, () => ctx.call("pay", pay.ref, cents, options));
    };
    const execution = await leave(t, pay, code(5));
    assert.equal(execution.call, "main.first@1.paid@1");
    const [replayed, edited] = [deferred(), code(6)];
    execution.resume((ctx) => (replayed.resolve(), edited(ctx)));
    await execution.signal("go");
    await replayed.promise;
    pay.release();
    assert.deepEqual(await outputOf(execution), PAID);
  });
}

for (const form of Object.keys(FORMS)) {
  test(`a call does not overtake an earlier ${form} sleep while no worker runs`, async (t) => {
    const pay = await payments(t, "task", (cents) => ({ cents }));
    const execution = await leave(t, pay, (ctx) =>
      ctx.race("first", { late: FORMS[form](() => ctx.sleep("wait", "2s")), paid: () => ctx.call("pay", pay.ref, 5) }),
    );
    const isDirect = form === "direct";
    await eventOf(execution, "StepSucceeded", isDirect ? "main.first@1" : "main.first@1.late@1.wait@1");
    pay.release();
    if (!isDirect) await eventOf(execution, "StepSucceeded", execution.call);
    execution.resume();
    assert.equal((await outputOf(execution)).winner, "late");
  });
}
