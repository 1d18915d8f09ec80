// Code that is behind gets signals and other results in the order in which they have arrived.
import assert from "node:assert/strict";
import { test } from "node:test";
import { check } from "../dist/src/functions/check.js";
import { signalRef, taskRef } from "../dist/src/index.js";
import { eventOf, sharedNode } from "./function-support.js";
import { deferred, serve, version } from "./support.js";

const node = sharedNode();
const [a, b] = [signalRef("a"), signalRef("b")];
const remote = taskRef("remote", { version });
const races = {
  durable: async (ctx, branches) => (await ctx.race("next", branches)).value,
  native: (_, branches) => Promise.race(Object.values(branches).map((branch) => branch())),
};
let count = 0;

/** Leaves an execution without a worker: once it has added this step, or before its first activation. */
async function leave(t, options, code, step) {
  const name = `order${count++}`;
  const define = (worker) => worker.function(name, { version, uses: [a, b, remote] }, (_, ctx) => code(ctx));
  const [first, second] = [node.worker(), node.worker(options)];
  await node.client.deploy(define(first));
  const execution = await node.client.start(name, null);
  if (step) {
    const stop = serve(t, first);
    await eventOf(execution, "StepAdded", step);
    await stop();
  }
  return Object.assign(execution, {
    async send(names, number = 1) {
      for (const name of names) await execution.signal(name, number++);
    },
    async finish() {
      define(second);
      serve(t, second);
      return (await eventOf(execution, "WorkflowCompleted")).output;
    },
  });
}

async function listen(ctx, signal, seen, publishes) {
  for (;;) {
    seen.push(await ctx.waitForSignal(signal.name, signal));
    if (publishes) await ctx.publish("seen", seen);
  }
}

/** The signals that a listener gets before the result of a step. */
const listenDuring = (step, publishes) => async (ctx) => {
  const seen = [];
  void listen(ctx, a, seen, publishes);
  await step(ctx);
  return [...seen];
};

const collect = async (next) => {
  const items = [];
  for (let item; (item = await next());) items.push(item);
  return items;
};

const closeFirst = (race) => (ctx) =>
  collect(() => race(ctx, { close: () => ctx.waitForSignal("close", b), a: () => ctx.waitForSignal("a", a) }));

for (const [mode, options] of Object.entries({ live: {}, replayed: { maxIdleFunctions: 0 } })) {
  for (const form of ["listener", "scope", "task", "main task", "queue", "task at a gate", "task at a value"]) {
    test(`no signal overtakes a handler that reads the clock: ${mode}, ${form}`, async (t) => {
      const execution = await leave(t, options, async (ctx) => {
        const items = [];
        const gate = Promise.resolve();
        async function handle(item) {
          if (form.startsWith("task at")) await (form.endsWith("gate") ? gate : null);
          await ctx.now();
          items.push(item);
        }
        async function loop() {
          for (;;) {
            const handler = handle(await ctx.waitForSignal("a", a));
            if (!form.startsWith("task")) await handler;
          }
        }
        if (form === "queue") {
          const queue = [];
          let wake;
          void (async () => {
            for (;;) await (queue.length > 0 ? handle(queue.shift()) : new Promise((resolve) => (wake = resolve)));
          })();
          void (async () => {
            for (;;) wake(queue.push(await ctx.waitForSignal("a", a)));
          })();
          await ctx.waitForSignal("b", b);
        } else if (form === "main task") {
          const branches = { a: () => ctx.waitForSignal("a", a), b: () => ctx.waitForSignal("b", b) };
          for (let item; (item = await races.durable(ctx, branches)) < 4;) void handle(item);
        } else {
          void (form === "scope" ? ctx.scope("listener", loop) : loop());
          await ctx.waitForSignal("b", b);
        }
        return [...items];
      });
      await execution.send("aaab");
      assert.deepEqual(await execution.finish(), [1, 2, 3]);
    });
  }

  for (const publishes of [false, true]) {
    test(`a listener gets the signals before a timer: ${mode}, publishes ${publishes}`, async (t) => {
      const code = listenDuring((ctx) => ctx.sleep("window", "2s"), publishes);
      const execution = await leave(t, options, code, "main.window@1");
      await execution.send("aaa");
      await eventOf(execution, "StepSucceeded", "main.window@1");
      await execution.send("a", 4);
      assert.deepEqual(await execution.finish(), [1, 2, 3]);
    });
  }

  for (const [kind, race] of Object.entries(races)) {
    test(`only timely signals win against a deadline: ${mode}, ${kind}`, async (t) => {
      const code = async (ctx) => {
        const deadline = (await ctx.now()).getTime() + 2_000;
        void ctx.sleepUntil("clock", deadline);
        const branches = { bid: () => ctx.waitForSignal("bid", a), end: () => ctx.sleepUntil("end", deadline) };
        return collect(() => race(ctx, branches));
      };
      const execution = await leave(t, options, code, "main.clock@1");
      await execution.send("aaa");
      await eventOf(execution, "StepSucceeded", "main.clock@1");
      await execution.send("a", 4);
      assert.deepEqual(await execution.finish(), [1, 2, 3]);
    });
  }

  for (const start of ["started", "unstarted"]) {
    test(`two listeners get their signals in order: ${mode}, ${start}`, async (t) => {
      const code = async (ctx) => {
        const seen = [];
        for (const signal of [a, b]) void listen(ctx, signal, seen);
        while (seen.length < 3) await ctx.sleep("check", 500);
        return seen;
      };
      const execution = await leave(t, options, code, start === "started" && "main.b@1");
      await execution.send("aab");
      assert.deepEqual(await execution.finish(), [1, 2, 3]);
    });

    for (const [kind, code, step] of [
      ["listener", listenDuring((ctx) => ctx.waitForSignal("close", b)), "main.close@1"],
      ["durable", closeFirst(races.durable), "main.next@1.a@1"],
      ["native", closeFirst(races.native), "main.a@1"],
    ]) {
      test(`a close overtakes no item: ${mode}, ${start}, ${kind}`, async (t) => {
        const execution = await leave(t, options, code, start === "started" && step);
        await execution.send("aaa");
        await execution.send("ba", 0);
        assert.deepEqual(await execution.finish(), [1, 2, 3]);
      });
    }
  }

  test(`a listener gets the signals before the result of a task: ${mode}`, async (t) => {
    const code = listenDuring((ctx) => ctx.call("remote", remote, null));
    const execution = await leave(t, options, code, "main.remote@1");
    await execution.send("aaa");
    const worker = node.worker();
    worker.task("remote", { version }, () => {});
    serve(t, worker);
    await eventOf(execution, "StepSucceeded", "main.remote@1");
    await execution.send("a", 4);
    assert.deepEqual(await execution.finish(), [1, 2, 3]);
  });

  const withLimit = (ctx) => ({ a: () => ctx.waitForSignal("a", a), day: () => ctx.sleep("day", "1d") });
  for (const [kind, wait] of Object.entries({
    plain: (ctx) => ctx.waitForSignal("a", a),
    race: (ctx) => races.durable(ctx, withLimit(ctx)),
    native: (ctx) => races.native(ctx, withLimit(ctx)),
    scope: (ctx) => ctx.scope("next", () => ctx.waitForSignal("a", a)),
  })) {
    test(`the signals that a slow listener leaves are listed: ${mode}, ${kind}`, async (t) => {
      const over = deferred();
      const execution = await leave(t, options, async (ctx) => {
        const seen = [];
        void (async () => {
          for (;;) {
            seen.push(await wait(ctx));
            await ctx.step("count", () => over.promise);
          }
        })();
        await ctx.sleep("window", 10);
        return seen;
      });
      await execution.send("aaa");
      const result = execution.finish();
      await eventOf(execution, "StepSucceeded", "main.window@1");
      over.resolve();
      assert.deepEqual(await result, [1]);
      const { ledgers } = await node.client.stub.getEffects({ executionId: execution.id });
      assert.deepEqual(
        ledgers[0].openItems.map(({ kind }) => kind),
        ["dropped_signal", "dropped_signal"],
      );
    });
  }
}

test("a close overtakes no wait that needs a further request", async (t) => {
  const execution = await leave(t, {}, (ctx) => {
    const close = ctx.waitForSignal("close", b);
    const large = [1, 2].map(() => ctx.call("large", remote, "x".repeat(600_000)));
    return listenDuring(() => close)(ctx).finally(() => large.forEach((step) => step.cancel()));
  });
  await execution.send("aaab");
  assert.deepEqual(await execution.finish(), [1, 2, 3]);
});

test("signals are released while a body has the only slot", async (t) => {
  const done = deferred();
  const execution = await leave(t, { slots: 1 }, async (ctx) => {
    const [body, seen] = [ctx.step("slow", () => done.promise), []];
    while (seen.length < 3) seen.push(await ctx.waitForSignal("a", a));
    await Promise.all([ctx.step("queued", () => {}), ctx.publish("seen", seen), body]);
    return seen;
  });
  await execution.send("aaa");
  const result = execution.finish();
  await eventOf(execution, "StepAdded", "main.seen@1");
  done.resolve();
  assert.deepEqual(await result, [1, 2, 3]);
});

test("a check replays the results in the order of their release", async (t) => {
  const worker = node.worker();
  const definition = worker.function("checked", { version, uses: [a, b, remote] }, async (_, ctx) => {
    const items = await listenDuring(() => ctx.waitForSignal("close", b))(ctx);
    await ctx.call("count", remote, items.length);
  });
  await node.client.deploy(definition);
  const execution = await node.client.start("checked", null);
  for (const name of "aaab") await execution.signal(name, 1);
  serve(t, worker);
  await eventOf(execution, "StepAdded", "main.count@1");
  const { value } = await check(node.client, new Map([[`checked()@${version}`, definition]])).next();
  assert.deepEqual(value, { executionId: execution.id, status: "compatible" });
});
