// Signals that background code has taken when its function ends, or after it has lost a race.
import assert from "node:assert/strict";
import { test } from "node:test";
import { signalRef, taskRef } from "../dist/src/index.js";
import { Bank, eventOf, sharedNode } from "./function-support.js";
import { serve, version } from "./support.js";

const node = sharedNode();
const [go, add, close] = ["go", "add", "close"].map((name) => signalRef(name));
const unserved = taskRef("unserved", { version });
const uses = [go, add, close, unserved];
const LIMIT = { timeout: 30_000 };
let count = 0;

/** Runs the code until it adds `step`, sends the signals without a worker, and resumes with a replay at each wait. */
async function resume(t, code, step, signals, outcome = (execution) => execution.result()) {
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
  return { result: await outcome(execution), calls: bank.calls, execution };
}

const later = (ctx, signal) => ctx.waitForSignal("later", signal, { timeout: "1s" });
/** The waits whose signals the first run has listed as unhandled. */
async function listed(execution) {
  await execution.result();
  const waits = [];
  for await (const { type, step, input } of execution.history({ run: 1 })) {
    if (type === "StepAdded" && step.includes(".unhandled_signal@")) waits.push(input);
  }
  return waits;
}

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
  test(`a signal that only sets a variable is listed, unless the next run gets that: ${carries}`, LIMIT, async (t) => {
    const code = async (ctx, _, earlier) => {
      if (ctx.run > 1) return [...earlier, await later(ctx, add)];
      const seen = [];
      void (async () => {
        for (;;) seen.push(await ctx.waitForSignal("add", add));
      })();
      await ctx.now();
      if (seen.length > 0) return "too early";
      await ctx.waitForSignal("stop", go);
      return ctx.continueAsNew(carries ? seen : []);
    };
    const { result, execution } = await resume(t, code, "main.stop@1", [ADD, GO, [add, 6]]);
    assert.deepEqual([result, await listed(execution)], carries ? [[5, 6], []] : [[6], ["main.add@1"]]);
  });
}

const CLOSE = [close, 0];
/** Gives the listeners the time to receive the buffered signals. */
const settle = (ctx) => ctx.sleep("settle", 300);

async function on(ctx, signal, handle) {
  for (;;) handle(await ctx.waitForSignal(`on_${signal.name}`, signal));
}

function latch() {
  let open;
  const opened = new Promise((resolve) => (open = resolve));
  return { open, opened };
}

for (const signals of ["a5 g7", "g5 a7", "a5 g1", "g5 a1", "a1 g7", "a5 a1"]) {
  for (const end of ["timer", "signal"]) {
    test(`an overwritten signal is neither repeated nor listed: ${signals}, ${end}`, LIMIT, async (t) => {
      const code = async (ctx, bank, earlier) => {
        const amounts = [ctx.run === 1 ? 1 : earlier];
        const changed = latch();
        for (const signal of [add, go]) void on(ctx, signal, (amount) => amounts.push(amount) === 3 && changed.open());
        if (ctx.run === 2) return settle(ctx).then(() => amounts);
        await ctx.now();
        await ctx.step("charge", bank.charge, amounts.at(-1));
        const closed = ctx.waitForSignal("close", close);
        await (end === "timer" ? closed.then(() => settle(ctx)) : changed.opened);
        return ctx.continueAsNew(amounts.at(-1));
      };
      const sent = signals.split(" ").map(([name, amount]) => [name === "a" ? add : go, Number(amount)]);
      const { result, execution } = await resume(t, code, "main.close@1", [...sent, CLOSE]);
      assert.deepEqual([result, await listed(execution)], [[sent[1][1]], []]);
    });
  }
}

for (const [isAlarming, items] of [
  [(beats) => beats.length === 0, 0],
  [(beats) => beats.length > 3, 3],
]) {
  test(`counted signals are not repeated, and are listed if none of them matters: ${isAlarming}`, LIMIT, async (t) => {
    const code = async (ctx, bank) => {
      const beats = [];
      void on(ctx, add, (beat) => beats.push(beat));
      if (ctx.run === 1) await ctx.waitForSignal("close", close);
      await settle(ctx);
      if (ctx.run === 2) return beats;
      if (isAlarming(beats)) await ctx.step("alarm", bank.charge, 1);
      return ctx.continueAsNew(null);
    };
    const beats = [1, 2, 3].map((number) => [add, number]);
    const { result, execution } = await resume(t, code, "main.close@1", [...beats, CLOSE]);
    assert.deepEqual([result, (await listed(execution)).length], [[], items]);
  });
}

test("a signal that a closure has missed is listed", LIMIT, async (t) => {
  const code = async (ctx) => {
    const items = [];
    void on(ctx, add, (item) => items.push(item));
    if (ctx.run === 2) return settle(ctx).then(() => items);
    await ctx.waitForSignal("close", close);
    await ctx.step("flush", async () => void (await node.client.execution(ctx.executionId).signal("add", 1)));
    return ctx.continueAsNew(null);
  };
  const { result, execution } = await resume(t, code, "main.close@1", [CLOSE]);
  assert.deepEqual([result, await listed(execution)], [[], ["main.on_add@1"]]);
});

test("a signal that waits for the lock of a poll is listed", LIMIT, async (t) => {
  const code = async (ctx, bank) => {
    if (ctx.run === 2) return;
    const lock = ctx.sleep("pause", 1).then(() => ctx.call("check", unserved, 0));
    void on(ctx, add, (cents) => lock.then(() => transfer(ctx, bank, cents)));
    await ctx.waitForSignal("stop", go);
    return ctx.continueAsNew(null);
  };
  assert.deepEqual((await resume(t, code, "main.check@1", [ADD, GO], listed)).result, ["main.on_add@1"]);
});

test("an end waits for a handler that is woken between its steps", LIMIT, async (t) => {
  const code = async (ctx, bank) => {
    const stopped = latch();
    void on(ctx, add, async (cents) => {
      await ctx.now();
      await stopped.opened;
      await transfer(ctx, bank, cents);
    });
    await ctx.waitForSignal("stop", go);
    await settle(ctx);
    await ctx.waitForSignal("close", close);
    stopped.open();
  };
  assert.deepEqual((await resume(t, code, "main.stop@1", [ADD, GO, CLOSE])).calls, [5, -5]);
});

const locks = {
  chain() {
    let last = Promise.resolve();
    return (code) => (last = last.then(code));
  },
  queue() {
    let last;
    return async (code) => {
      const [previous, own] = [last, latch()];
      last = own.opened;
      await previous;
      await code();
      own.open();
    };
  },
};

for (const [form, newLock] of Object.entries(locks)) {
  for (const moment of ["at once", "after a step", "after its own signal", "woken by the listener"]) {
    for (const end of ["return", "new"]) {
      test(`an end waits for handlers that have waited for a lock: ${form}, ${moment}, ${end}`, LIMIT, async (t) => {
        const code = async (ctx, bank) => {
          if (ctx.run === 2) return;
          const [locked, shop, busy] = [newLock(), latch(), latch()];
          const handle = async (cents) => {
            if (cents === 6) busy.open();
            await shop.opened;
            await locked(() => transfer(ctx, bank, cents));
          };
          void on(ctx, add, handle);
          void on(ctx, go, shop.open);
          await locked(async () => {
            const closed = ctx.waitForSignal("close", close);
            await (moment === "woken by the listener" ? busy.opened : closed.then(() => settle(ctx)));
            if (moment === "after its own signal") await ctx.waitForSignal("again", close);
          });
          if (moment === "after a step") await ctx.now();
          if (end === "new") await ctx.continueAsNew(null);
        };
        const { calls } = await resume(t, code, "main.close@1", [ADD, GO, CLOSE, [add, 6], CLOSE]);
        assert.deepEqual(calls, [5, -5, 6, -6]);
      });
    }
  }
}

for (const isBusy of [false, true]) {
  test(`work that begins at the end is refused beside a listener: ${isBusy}`, LIMIT, async (t) => {
    const code = async (ctx, bank) => {
      if (ctx.run === 2) return;
      void on(ctx, add, () => isBusy && ctx.sleep("pause", 200).then(() => {}));
      await ctx.waitForSignal("stop", go);
      void Promise.resolve().then(() => transfer(ctx, bank, 5));
      return ctx.continueAsNew(null);
    };
    const suspension = (execution) => eventOf(execution, "StepSuspended");
    const { result } = await resume(t, code, "main.stop@1", [ADD, GO], suspension);
    assert.match(result.error.message, /is not awaited/);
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
        const lose = losers[form];
        const branch = async () => {
          await Promise.race([lose(ctx), ctx.now()]);
          await ctx.waitForSignal("ready", go);
          await ctx.publish("state", "ready");
          await ctx.sleep("day", "1d");
        };
        const other = () => ctx.waitForSignal("close", close);
        const block = stop === "race" ? ctx.race("first", { branch, other }) : ctx.scope("first", branch);
        if (stop === "cancel") await other().then(block.cancel);
        await block.catch(() => {});
        return later(ctx, add);
      };
      const branch = stop === "race" ? "main.first@1.branch@1" : "main.first@1";
      const finish = async (execution) => {
        await eventOf(execution, "StepAdded", `${branch}.day@1`);
        await execution.signal("close");
        return execution.result();
      };
      assert.equal((await resume(t, code, `${branch}.ready@1`, [ADD, GO], finish)).result, 5);
    });
  }
}

for (const [form, newLock] of Object.entries(locks)) {
  test(`a poll that has waited for the lock of a handler does not hold the end: ${form}`, LIMIT, async (t) => {
    const blocked = latch();
    const code = async (ctx) => {
      const locked = newLock();
      let isHeld = false;
      const poll = async () => {
        while (!isHeld) await ctx.sleep("warmup", 10);
        await ctx.now();
        void ctx.publish("blocked", true).then(() => {});
        await locked(async () => await ctx.now());
        await ctx.sleep("gap", "1d");
      };
      const apply = async () => {
        isHeld = true;
        await ctx.step("apply", () => blocked.opened);
      };
      void on(ctx, add, () => locked(apply));
      void poll();
      return ctx.waitForSignal("stop", go);
    };
    const stop = async (execution) => {
      await eventOf(execution, "StepAdded", "main.blocked@1");
      blocked.open();
      await eventOf(execution, "StepAdded", "main.gap@1");
      await execution.signal("go", 1);
      return execution.result();
    };
    assert.equal((await resume(t, code, "main.stop@1", [ADD], stop)).result, 1);
  });
}

test("an end waits for the backlog of a throttled consumer", { timeout: 30_000 }, async (t) => {
  const code = async (ctx, bank) => {
    const queue = [];
    let filled = latch();
    const consume = async () => {
      for (;;) {
        if (queue.length === 0) await (filled = latch()).opened;
        await ctx.step("charge", bank.charge, queue.shift());
        await ctx.sleep("throttle", 1);
      }
    };
    for (const signal of [go, add]) void on(ctx, signal, (cents) => queue.push(cents) && filled.open());
    void consume();
    await ctx.waitForSignal("close", close);
  };
  const items = [...Array(40).keys()];
  const signals = items.map((it) => [it === 0 ? go : add, it]);
  assert.deepEqual((await resume(t, code, "main.close@1", [...signals, CLOSE])).calls, items);
});

test("an end waits for a listener that has caused it after a native race", LIMIT, async (t) => {
  const code = async (ctx, bank) => {
    const done = latch();
    const listen = async () => {
      const cents = await Promise.race([ctx.waitForSignal("add", add), ctx.sleep("day", "1d")]);
      done.open();
      await transfer(ctx, bank, cents);
    };
    void listen();
    await done.opened;
  };
  assert.deepEqual((await resume(t, code, "main.add@1", [ADD])).calls, [5, -5]);
});
