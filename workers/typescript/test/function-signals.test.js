// A signal that had no effect goes back to the buffer.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { test } from "node:test";
import { FunctionHistory } from "../dist/src/functions/history.js";
import { Failure, signalRef } from "../dist/src/index.js";
import { Bank, eventOf, eventsOf, sharedNode, sharedWorker } from "./function-support.js";
import { orbit, serve, version } from "./support.js";

const node = sharedNode();
const uses = ["go", "left", "right"].map((name) => signalRef(name));
const [go, left, right] = uses;
const SCOPED = ["return", "fail"];
const FINAL = { retryable: false };
const codeOf = ({ code }) => code;
let isFixed = false;

const selects = {
  scopes: (ctx) =>
    ctx
      .race("next", {
        left: async () => Number(await ctx.waitForSignal("wait", left)),
        right: async () => Number(await ctx.waitForSignal("wait", right)),
      })
      .then(({ value }) => value),
  async cancelled(ctx) {
    const waits = [ctx.waitForSignal("left", left), ctx.waitForSignal("right", right)];
    return await Promise.race(waits).finally(() => waits.forEach((wait) => wait.cancel()));
  },
  async cancelledScopes(ctx) {
    const scopes = [left, right].map((signal) => ctx.scope(signal.name, () => ctx.waitForSignal("wait", signal)));
    return await Promise.race(scopes).finally(() => scopes.forEach((scope) => scope.cancel()));
  },
  race: (ctx) => Promise.race([ctx.waitForSignal("left", left), ctx.waitForSignal("right", right)]),
  any: (ctx) => Promise.any([ctx.waitForSignal("left", left), ctx.waitForSignal("right", right)]),
};

const listeners = {
  wait: (ctx) => ctx.waitForSignal("wait", left),
  scope: (ctx) => ctx.scope("inner", () => ctx.waitForSignal("wait", left)),
  helper: async (ctx) => await ctx.waitForSignal("wait", left),
  race: (ctx) => ctx.race("first", { wait: () => ctx.waitForSignal("wait", left) }).then(({ value }) => value),
};
/** The ids of the executions that have got their signal from `signalOnce`. */
const signalled = new Set();

/** The signal arrives after the last result, and before the node gets the entries of this turn. */
function signalOnce({ executionId }) {
  const command = ["signal", executionId, "left", "7", "--address", `http://${node.httpAddress}`];
  if (!signalled.has(executionId)) execFileSync(orbit, command);
  signalled.add(executionId);
}

/** Fails once. */
async function failBeside(ctx, listener) {
  const received = listener ? listeners[listener](ctx) : ctx.sleep("day", "1d");
  await ctx.waitForSignal("ready", go);
  try {
    await ctx.step("pay", () => signalled.has(ctx.executionId) || Promise.reject(new Failure("REFUSED", FINAL)));
  } catch (error) {
    signalOnce(ctx);
    throw error;
  }
  return await received;
}

const { start } = sharedWorker(node, uses, {
  async select({ ctx, input, note }) {
    await ctx.waitForSignal("ready", go);
    for (let count = 0; count < 20; count++) await ctx.step("apply", note, await selects[input](ctx));
  },
  async drains({ ctx }) {
    await ctx.waitForSignal("ready", go);
    for (const items = []; ;) {
      const { winner, value } = await ctx.race("next", {
        item: () => ctx.waitForSignal("wait", left),
        close: () => ctx.waitForSignal("wait", right),
      });
      if (winner === "close") return items;
      items.push(value);
    }
  },
  async unread({ ctx, input }) {
    if (ctx.run > 1) return ctx.waitForSignal("next", left);
    const ignore = async () => {
      const wait = ctx.waitForSignal("wait", left);
      await Promise.race([wait, ctx.now()]);
      await ctx.waitForSignal("ready", go);
      if (input === "cancel") wait.cancel();
      if (input === "fail") throw new Failure("REFUSED");
    };
    await (SCOPED.includes(input) ? ctx.scope("inner", ignore).catch(codeOf) : ignore());
    return input === "continue" ? ctx.continueAsNew(input) : ctx.waitForSignal("next", left, { timeout: "1s" });
  },
  async redriven({ ctx }) {
    const wait = ctx.waitForSignal("wait", left);
    await Promise.race([wait, ctx.now()]);
    await ctx.waitForSignal("ready", go);
    await ctx.step("check", () => isFixed || Promise.reject(new Failure("REFUSED", FINAL)));
    return wait;
  },
  declines: ({ ctx, input }) => failBeside(ctx, input),
  async catches({ ctx, input }) {
    await ctx.scope("block", () => failBeside(ctx, input)).catch(codeOf);
    return ctx.waitForSignal("next", left, { timeout: "1s" });
  },
  async branches({ ctx, input: isCaught }) {
    const race = ctx.race("first", {
      payment: () => failBeside(ctx),
      other: async () => await listeners.wait(ctx),
    });
    if (!isCaught) return (await race).value;
    await race.catch(codeOf);
    return ctx.waitForSignal("next", left, { timeout: "1s" });
  },
  async stops({ ctx, input: { loser, end } }) {
    await ctx.scope("outer", async () => {
      const block = ctx.scope("block", async () => {
        await Promise.race([listeners[loser](ctx), ctx.publish("act", 0)]);
        await ctx.publish("report", 1);
      });
      await Promise.race([block, ctx.publish("stop", 0)]);
      signalOnce(ctx);
      if (end === "cancel") block.cancel();
    });
    return ctx.waitForSignal("next", left, { timeout: "1s" });
  },
  async nested({ ctx }) {
    await ctx.waitForSignal("ready", go);
    const collected = [];
    const collect = async () => void collected.push(await selects.scopes(ctx));
    await ctx.race("batch", { collect, day: () => ctx.sleep("day", "1d") });
    return [...collected, await ctx.waitForSignal("later", right, { timeout: "1s" })];
  },
  async sleeps({ ctx, act }) {
    await ctx.waitForSignal("ready", go);
    async function listen() {
      await ctx.waitForSignal("add", left);
      await ctx.sleep("pause", 200);
      await act("pay");
    }
    async function branch() {
      void listen();
      await ctx.waitForSignal("stop", right);
    }
    await ctx.race("first", { branch, day: () => ctx.sleep("day", "1d") });
  },
  async reminds({ ctx, act }) {
    const wait = ctx.waitForSignal("wait", left);
    await Promise.race([wait, ctx.now()]);
    await act("remind");
    await ctx.waitForSignal("ready", go);
    return Promise.all([wait, ctx.waitForSignal("second", left)]);
  },
});

for (const select of Object.keys(selects)) {
  test(`a loop over two signals gets all 20, in their order: ${select}`, { timeout: 20_000 }, async () => {
    const execution = await start("select", select);
    const numbers = [...Array(20).keys()];
    for (const number of numbers) await execution.signal(number < 10 ? "left" : "right", number);
    await execution.signal("go");
    await execution.result();
    const { effects } = execution;
    assert.deepEqual([...effects.filter((it) => it < 10), ...effects.filter((it) => it >= 10)], numbers);
  });
}

test("a race takes all items before the signal of its last branch", { timeout: 20_000 }, async () => {
  const execution = await start("drains");
  const numbers = [0, 1, 2, 3, 4];
  for (const number of numbers) await execution.signal("left", number);
  await execution.signal("right");
  await execution.signal("go");
  assert.deepEqual(await execution.result(), numbers);
});

for (const end of ["cancel", "return", "fail", "continue", "wait"]) {
  test(`the loser of a native race gives its signal back: ${end}`, { timeout: 20_000 }, async () => {
    const execution = await start("unread", end);
    await eventOf(execution, "StepAdded", SCOPED.includes(end) ? "main.inner@1.ready@1" : "main.ready@1");
    await execution.signal("left", 7);
    await execution.signal("go");
    assert.equal(await execution.result(), 7);
  });
}

test("the loser of a native race keeps its signal for a later await", async () => {
  const execution = await start("reminds");
  await eventOf(execution, "StepAdded", "main.ready@1");
  for (const number of [1, 2]) await execution.signal("left", number);
  await execution.signal("go");
  assert.deepEqual(await execution.result(), [1, 2]);
});

test("a redrive continues a loser that gave its signal back at the failure", { timeout: 20_000 }, async () => {
  const execution = await start("redriven");
  await eventOf(execution, "StepAdded", "main.ready@1");
  await execution.signal("left", 7);
  await execution.signal("go");
  await assert.rejects(execution.result(), { code: "REFUSED" });
  isFixed = true;
  await execution.redrive();
  assert.equal(await execution.result(), 7);
});

for (const listener of ["wait", "scope", "helper"]) {
  test(`a signal during a failure reaches the next wait: ${listener}`, { timeout: 20_000 }, async () => {
    const execution = await start("catches", listener);
    await execution.signal("go");
    assert.equal(await execution.result(), 7);
  });
}

for (const listener of Object.keys(listeners)) {
  test(`a signal during a failure reaches the listener after a redrive: ${listener}`, { timeout: 20_000 }, async () => {
    const execution = await start("declines", listener);
    await execution.signal("go");
    await assert.rejects(execution.result(), { code: "REFUSED" });
    assert.equal((await eventsOf(execution, "SignalReturned")).length, listener === "race" ? 0 : 1);
    await execution.redrive();
    assert.equal(await execution.result(), 7);
  });
}

for (const isCaught of [true, false]) {
  test(`a signal during the failure of another branch is kept: ${isCaught ? "caught" : "redriven"}`, async () => {
    const execution = await start("branches", isCaught);
    await execution.signal("go");
    if (!isCaught) {
      await assert.rejects(execution.result(), { code: "REFUSED" });
      await execution.redrive();
    }
    assert.equal(await execution.result(), 7);
  });
}

for (const loser of ["wait", "helper"]) {
  for (const end of ["cancel", "return"]) {
    test(`a loser takes no signal while its block acts and is stopped: ${loser}, ${end}`, async () => {
      assert.equal(await (await start("stops", { loser, end })).result(), 7);
    });
  }
}

async function startWithBoth(name) {
  const execution = await start(name);
  await execution.signal("left", 1);
  await execution.signal("right", 2);
  await execution.signal("go");
  return execution;
}

test("the inner race of a collecting branch returns the signal of its loser", async () => {
  assert.deepEqual(await (await startWithBoth("nested")).result(), [1, 2]);
});

test("the return of a branch waits for a listener that sleeps first", async () => {
  const execution = await startWithBoth("sleeps");
  await execution.result();
  assert.deepEqual(execution.effects, ["pay"]);
});

test("a helper that has given its signal back in a race still counts as a loser, as in a replay", async (t) => {
  const worker = node.worker();
  const definition = worker.function("returned", { version, uses }, async (_, ctx) => {
    const take = async (signal) => await ctx.waitForSignal(signal.name, signal);
    async function branch() {
      async function loser() {
        void (async () => await ctx.step("hold", (_, { signal }) => once(signal, "abort")))();
        return await ctx.waitForSignal("right", right);
      }
      await Promise.race([take(left), loser()]);
      await ctx.publish("status", "decided");
    }
    await ctx.waitForSignal("ready", go);
    await ctx.race("first", { branch });
  });
  const execution = await node.start(t, worker, definition);
  for (const signal of ["left", "right", "go"]) await execution.signal(signal);
  await eventOf(execution, "WorkflowCompleted");
});

const afterRestart = {
  fails: (ctx, apply) =>
    ctx
      .scope("inner", async () => {
        void ctx.waitForSignal("wait", left).then(apply);
        await ctx.waitForSignal("ready", go);
        throw new Failure("REFUSED");
      })
      .catch(codeOf),
  async cancels(ctx) {
    const wait = ctx.waitForSignal("wait", left);
    const outcome = wait.catch(codeOf);
    await ctx.waitForSignal("ready", go);
    wait.cancel();
    assert.equal(await outcome, "STEP_CANCELLED");
  },
  async continues(ctx, apply) {
    if (ctx.run > 1) return;
    void ctx.waitForSignal("wait", left).then(apply);
    await ctx.waitForSignal("ready", go);
    await ctx.continueAsNew(null);
  },
  returns: (ctx, apply) =>
    ctx.scope("inner", async () => {
      void ctx.waitForSignal("wait", left).then(apply);
      await ctx.waitForSignal("ready", go);
    }),
};

for (const [name, code] of Object.entries(afterRestart)) {
  test(
    `a signal that arrives while the worker is down reaches the next wait: ${name}`,
    { timeout: 20_000 },
    async (t) => {
      const bank = new Bank();
      const define = (worker) =>
        worker.function(name, { version, uses }, async (_, ctx) => {
          const apply = (cents) => ctx.step("apply", bank.charge, cents);
          await code(ctx, apply);
          await apply(await ctx.waitForSignal("next", left, { timeout: "1s" }));
        });
      const [first, second] = [node.worker(), node.worker({ maxIdleFunctions: 0 })];
      const execution = await node.start(t, first, define(first));
      await eventOf(
        execution,
        "StepAdded",
        ["returns", "fails"].includes(name) ? "main.inner@1.ready@1" : "main.ready@1",
      );
      await execution.stopWorker();
      await execution.signal("go");
      await execution.signal("left", 7);
      define(second);
      serve(t, second);
      await execution.result();
      assert.deepEqual(bank.calls, [7]);
    },
  );
}

test("a branch that collects outside gets no signal twice", { timeout: 20_000 }, async (t) => {
  const define = (worker) =>
    worker.function("collects", { version, uses }, async (_, ctx) => {
      const collected = [];
      await ctx.race("batch", {
        async collect() {
          for (;;) collected.push(await ctx.waitForSignal("next", left));
        },
        close: () => ctx.waitForSignal("close", go),
      });
      return await ctx.waitForSignal("later", left);
    });
  const [first, second] = [node.worker(), node.worker()];
  const execution = await node.start(t, first, define(first));
  await eventOf(execution, "StepAdded", "main.batch@1.collect@1.next@1");
  await execution.stopWorker();
  await execution.signal("left", 1);
  await execution.signal("go");
  await execution.signal("left", 2);
  define(second);
  serve(t, second);
  assert.equal(await execution.result(), 2);
});

test("the history shows the key of a step, and a late step as skipped", async (t) => {
  const bank = new Bank();
  const define = (worker, check) =>
    worker.function("parcel", { version, uses }, async (_, ctx) => {
      const verdict = await check?.(ctx);
      await ctx.step("ship", bank.charge, 2, { key: "parcel-7" });
      await ctx.waitForSignal("ready", go);
      await ctx.waitForSignal("end", go);
      return verdict;
    });
  const [first, second] = [node.worker(), node.worker()];
  const execution = await node.start(t, first, define(first));
  await eventOf(execution, "StepAdded", "main.ready@1");
  await execution.stopWorker();
  define(second, (ctx) => ctx.step("fraud", bank.charge, 1, { late: "skip", key: 7 }));
  serve(t, second);
  await execution.signal("go");
  await eventOf(execution, "StepAdded", "main.end@1");
  const [skipped] = await eventsOf(execution, "StepSkipped");
  const history = new FunctionHistory();
  for await (const event of execution.history()) history.add(event);
  const { records } = history.openFunctions()[0];
  assert.equal(records.find(({ step }) => step === skipped.step).seq, skipped.seq, "`check` needs the result");
  const labels = (await eventsOf(execution, "StepAdded")).flatMap(({ spec }) => spec.label ?? []);
  await execution.signal("go");
  assert.deepEqual([await execution.result(), bank.calls, labels], [null, [2], ["parcel-7", "7"]]);
});
