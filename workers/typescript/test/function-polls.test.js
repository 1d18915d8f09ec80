// Background polls that get a lock just when their function returns.
import assert from "node:assert/strict";
import { test } from "node:test";
import { signalRef, taskRef } from "../dist/src/index.js";
import { eventOf, sharedNode } from "./function-support.js";
import { deferred, version } from "./support.js";

const node = sharedNode();
const add = signalRef("add");
const unserved = taskRef("unserved", { version });
let count = 0;

const LOCKS = {
  chain() {
    let last = Promise.resolve();
    return (code) => (last = last.then(code));
  },
  queue() {
    let last;
    return async (code) => {
      const [previous, own] = [last, deferred()];
      last = own.promise;
      await previous;
      await code();
      own.resolve();
    };
  },
};

async function start(t, code) {
  const worker = node.worker({ maxIdleFunctions: 0 });
  const definition = worker.function(`poll${count++}`, { version, uses: [add, unserved] }, (_, ctx) => code(ctx));
  return node.start(t, worker, definition);
}

const ENDS = {
  "at once": () => {},
  "some microtasks later": async () => {
    for (let tick = 0; tick < 20; tick++) await null;
  },
  "after a step": (ctx) => ctx.now(),
  "as new": (ctx) => ctx.continueAsNew(null),
};

for (const [form, newLock] of Object.entries(LOCKS)) {
  for (const [moment, end] of Object.entries(ENDS)) {
    test(`a return stops a poll that has got the lock of a handler: ${form}, ${moment}`, async (t) => {
      const applied = deferred();
      const execution = await start(t, async (ctx) => {
        if (ctx.run > 1) return "done";
        const [locked, handled] = [newLock(), deferred()];
        let isHeld = false;
        const poll = async () => {
          for (;;) {
            await ctx.sleep("gap", 10);
            if (!isHeld) continue;
            void ctx.publish("blocked", true);
            await locked(() => ctx.call("check", unserved, 0));
          }
        };
        const listen = async () => {
          await ctx.waitForSignal("add", add);
          isHeld = true;
          await locked(() => ctx.step("apply", () => applied.promise));
          handled.resolve();
        };
        void (form === "chain" ? poll() : poll().catch(() => {}));
        void listen();
        await handled.promise;
        await end(ctx);
        return "done";
      });
      await execution.signal("add");
      await eventOf(execution, "StepAdded", "main.blocked@1");
      applied.resolve();
      assert.equal((await eventOf(execution, "WorkflowCompleted")).output, "done");
    });
  }
}

for (const sleeper of ["the function", "a helper", "a poll"]) {
  for (const end of ["return", "new"]) {
    test(`work that follows a lock and the sleep of ${sleeper} must be awaited: ${end}`, async (t) => {
      const applied = deferred();
      const execution = await start(t, async (ctx) => {
        const [locked, held, woken] = [LOCKS.queue(), deferred(), deferred()];
        const listen = async () => {
          await ctx.waitForSignal("add", add);
          held.resolve();
          await locked(() => ctx.step("apply", () => applied.promise));
        };
        const pause = async () => {
          await ctx.sleep("gap", 1);
          woken.resolve();
          if (sleeper === "a poll") await ctx.sleep("gap", "1d");
        };
        void listen();
        await held.promise;
        if (sleeper === "the function") await ctx.sleep("gap", 1);
        else if (sleeper === "a helper") await pause();
        else await (void pause(), woken.promise);
        void ctx.publish("blocked", true);
        await locked(() => {});
        [0].forEach(async (input) => await ctx.call("pay", unserved, input));
        if (end === "new") return ctx.continueAsNew(null);
      });
      await execution.signal("add");
      await eventOf(execution, "StepAdded", "main.blocked@1");
      applied.resolve();
      assert.match((await eventOf(execution, "StepSuspended")).error.message, /main.pay@1 .* (not|never) awaited/);
    });
  }
}
