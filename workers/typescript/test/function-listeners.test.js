// Signals that background code has taken when its function ends, or after it has lost a race.
import assert from "node:assert/strict";
import { test } from "node:test";
import { signalRef } from "../dist/src/index.js";
import { Bank, eventOf, sharedNode } from "./function-support.js";
import { serve, version } from "./support.js";

const node = sharedNode();
const uses = ["go", "add"].map((name) => signalRef(name));
const [go, add] = uses;
const LIMIT = { timeout: 8_000 };
let count = 0;

/** Runs the code until it adds `step`, sends the signals without a worker, and resumes with a replay at each wait. */
async function resume(t, code, step, signals) {
  const bank = new Bank();
  const name = `listeners${count++}`;
  const define = (worker) => worker.function(name, { version, uses }, (input, ctx) => code(ctx, bank, input));
  const first = node.worker();
  const execution = await node.start(t, first, define(first));
  await eventOf(execution, "StepAdded", step);
  await execution.stopWorker();
  for (const [signal, payload] of signals) await execution.signal(signal.name, payload);
  const second = node.worker({ maxIdleFunctions: 0 });
  define(second);
  serve(t, second);
  return { result: await execution.result(), calls: bank.calls, execution };
}

const later = (ctx, signal) => ctx.waitForSignal("later", signal, { timeout: "1s" });
const ADD = [add, 5];
const GO = [go, 0];

async function transfer(ctx, bank, cents) {
  await ctx.step("debit", bank.charge, cents);
  await ctx.sleep("gap", 10);
  await ctx.step("credit", bank.charge, -cents);
}

const listeners = {
  async loop(ctx, bank) {
    for (;;) await transfer(ctx, bank, await ctx.waitForSignal("add", add));
  },
  async repeat(ctx, bank) {
    await ctx.repeat("turns", null, async () => {
      await transfer(ctx, bank, await ctx.waitForSignal("add", add));
      return { done: false };
    });
  },
  async timeout(ctx, bank) {
    for (;;) await transfer(ctx, bank, await Promise.race([ctx.waitForSignal("add", add), ctx.sleep("day", "1d")]));
  },
  async detached(ctx, bank) {
    for (;;) void transfer(ctx, bank, await ctx.waitForSignal("add", add));
  },
  async race(ctx, bank) {
    const branches = { add: () => ctx.waitForSignal("wait", add), day: () => ctx.sleep("wait", "1d") };
    for (;;) await transfer(ctx, bank, (await ctx.race("next", branches)).value);
  },
};

for (const [form, end] of [...Object.keys(listeners).map((it) => [it, "return"]), ["loop", "scope"], ["loop", "new"]]) {
  test(`an end waits for a busy listener: ${form}, ${end}`, LIMIT, async (t) => {
    const code = async (ctx, bank) => {
      const body = async () => {
        void listeners[form](ctx, bank);
        await ctx.waitForSignal("stop", go);
      };
      if (ctx.run > 1) return;
      await (end === "scope" ? ctx.scope("inner", body) : body());
      await (end === "new" ? ctx.continueAsNew(null) : end === "scope" && ctx.sleep("last", 1));
    };
    const { calls } = await resume(t, code, end === "scope" ? "main.inner@1.stop@1" : "main.stop@1", [ADD, GO]);
    assert.deepEqual(calls, [5, -5]);
  });
}

test("an end waits for the listener that has caused it", LIMIT, async (t) => {
  const code = async (ctx, bank) => {
    const state = {};
    let wake;
    const done = new Promise((resolve) => (wake = resolve));
    const listen = async () => {
      state.paid = await ctx.waitForSignal("add", add);
      wake();
      await transfer(ctx, bank, state.paid);
      state.isBooked = true;
    };
    void listen();
    await done;
    return state;
  };
  assert.deepEqual((await resume(t, code, "main.add@1", [ADD])).result, { paid: 5, isBooked: true });
});

test("a signal that arrives during the end reaches the next run", LIMIT, async (t) => {
  const code = async (ctx, bank) => {
    if (ctx.run > 1) return later(ctx, go);
    void listeners.loop(ctx, bank);
    const stop = ctx.waitForSignal("stop", go);
    void ctx.waitForSignal("other", go).then((cents) => ctx.step("ignore", bank.charge, cents));
    await stop;
    return ctx.continueAsNew(null);
  };
  const { result, calls } = await resume(t, code, "main.other@1", [ADD, GO, [go, 7]]);
  assert.deepEqual([result, calls], [7, [5, -5]]);
});

for (const starter of ["main", "listener"]) {
  test(`an endless poll does not hold the end: ${starter}`, LIMIT, async (t) => {
    const code = async (ctx) => {
      const poll = async () => {
        if (starter === "listener") await ctx.waitForSignal("begin", add);
        for (;;) await ctx.sleep("pause", starter === "main" ? "1d" : 1);
      };
      if (starter === "main") await ctx.waitForSignal("begin", add);
      void poll();
      return ctx.waitForSignal("stop", go);
    };
    assert.equal((await resume(t, code, "main.begin@1", [ADD, GO])).result, 0);
  });
}

for (const carries of [false, true]) {
  test(`a signal that only sets a variable reaches the next run once: ${carries}`, LIMIT, async (t) => {
    const code = async (ctx, _, earlier) => {
      if (ctx.run > 1) return [...earlier, await later(ctx, add)];
      const seen = [];
      void (async () => {
        for (;;) seen.push(await ctx.waitForSignal("add", add));
      })();
      await ctx.waitForSignal("stop", go);
      return ctx.continueAsNew(carries ? seen : []);
    };
    assert.deepEqual((await resume(t, code, "main.stop@1", [ADD, GO, [add, 6]])).result, carries ? [5, 6] : [5]);
  });
}

const losers = {
  wait: (ctx) => ctx.waitForSignal("first", add),
  helper: async (ctx) => await ctx.waitForSignal("first", add),
  nested: async (ctx) => await losers.helper(ctx),
  callback: (ctx) => ctx.waitForSignal("first", add).then((cents) => cents),
};

for (const [form, lose] of Object.entries(losers)) {
  for (const signals of [
    [GO, ADD],
    [ADD, GO],
  ]) {
    const moment = signals[0] === GO ? "late" : "early";
    test(`a later wait gets the signal of a loser: ${form}, ${moment}`, LIMIT, async (t) => {
      const code = async (ctx) => {
        await Promise.race([lose(ctx), ctx.now()]);
        await ctx.waitForSignal("ready", go);
        return later(ctx, add);
      };
      assert.equal((await resume(t, code, "main.ready@1", signals)).result, 5);
    });

    test(`a replaced loser waits again when it is awaited: ${form}, ${moment}`, LIMIT, async (t) => {
      const code = async (ctx) => {
        const loser = lose(ctx);
        await Promise.race([loser, ctx.now()]);
        await ctx.waitForSignal("ready", go);
        return [await later(ctx, add), await loser];
      };
      assert.deepEqual((await resume(t, code, "main.ready@1", [...signals, [add, 6]])).result, [5, 6]);
    });
  }
}

test("a later wait replaces the open wait of a helper that has steps after it", LIMIT, async (t) => {
  const code = async (ctx, bank) => {
    const approve = async () => {
      await ctx.now();
      return await ctx.step("record", bank.charge, await ctx.waitForSignal("approval", add));
    };
    await Promise.race([approve(), ctx.sleep("limit", 50)]);
    const second = approve();
    await ctx.sleep("settle", 50);
    await ctx.publish("ready", true);
    return second;
  };
  const { result, calls } = await resume(t, code, "main.ready@1", [ADD]);
  assert.deepEqual([result, calls], [5, [5]]);
});

test("a listener that begins beside a race is not its loser", LIMIT, async (t) => {
  const code = async (ctx, bank) => {
    const never = new Promise(() => {});
    void listeners.loop(ctx, bank);
    await Promise.race([never, ctx.now()]);
    return ctx.waitForSignal("own", add);
  };
  const { result, calls } = await resume(t, code, "main.own@1", [ADD, [add, 6]]);
  assert.deepEqual([result, calls], [6, [5, -5]]);
});

test("a loser that has stored its signal keeps it", LIMIT, async (t) => {
  const code = async (ctx) => {
    const seen = [];
    const store = async () => {
      seen.push(await ctx.waitForSignal("first", add));
    };
    await Promise.race([store(), ctx.now()]);
    await ctx.waitForSignal("ready", go);
    return [...seen, await later(ctx, add)];
  };
  assert.deepEqual((await resume(t, code, "main.ready@1", [ADD, GO, [add, 6]])).result, [5, 6]);
});

test("a wait says that its block collects outside", LIMIT, async (t) => {
  const code = async (ctx) => {
    const seen = [];
    await ctx.scope("batch", async () => void seen.push(await ctx.waitForSignal("next", add)));
    await ctx.scope("plain", () => ctx.waitForSignal("next", go));
  };
  const { execution } = await resume(t, code, "main.batch@1.next@1", [ADD, GO]);
  const excerptOf = async (block) => (await eventOf(execution, "StepAdded", `main.${block}@1.next@1`)).spec.excerpt;
  assert.deepEqual([await excerptOf("batch"), await excerptOf("plain")], ["collected", undefined]);
});

for (const form of ["wait", "helper"]) {
  for (const stop of ["race", "cancel"]) {
    test(`a loser in a stopped block keeps no signal: ${form}, ${stop}`, LIMIT, async (t) => {
      const code = async (ctx) => {
        let wake;
        const isReady = new Promise((resolve) => (wake = resolve));
        const branch = async () => {
          await Promise.race([losers[form](ctx), ctx.now()]);
          await ctx.waitForSignal("ready", go);
          await ctx.publish("state", "ready");
          wake();
          await ctx.sleep("day", "1d");
        };
        const block =
          stop === "race" ? ctx.race("first", { branch, other: () => isReady }) : ctx.scope("first", branch);
        if (stop === "cancel") await isReady.then(block.cancel);
        await block.catch(() => {});
        return later(ctx, add);
      };
      const ready = stop === "race" ? "main.first@1.branch@1.ready@1" : "main.first@1.ready@1";
      assert.equal((await resume(t, code, ready, [ADD, GO])).result, 5);
    });
  }
}
