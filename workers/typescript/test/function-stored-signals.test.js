// A signal that the code may have stored never arrives twice, however its block is stopped.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { branchMayStoreSignal, isDoneAtNextWait } from "../dist/src/functions/source-text.js";
import { Failure, signalRef } from "../dist/src/index.js";
import { eventOf, sharedNode } from "./function-support.js";
import { deferred, orbit, version } from "./support.js";

const node = sharedNode();
const uses = ["item", "other", "close"].map((name) => signalRef(name));
const [item, other, close] = uses;
const WORKERS = { live: {}, replayed: { maxIdleFunctions: 0 } };
const LIMIT = { timeout: 20_000 };
const hold = (ctx) => ctx.sleep("hold", "1d");
const take = async (ctx) => await ctx.waitForSignal("item", item);
const select = (ctx) =>
  ctx.race("next", {
    item: async () => await ctx.waitForSignal("wait", item),
    other: async () => await ctx.waitForSignal("wait", other),
  });
let count = 0;

async function start(t, options, code) {
  const worker = node.worker(options);
  return await node.start(t, worker, worker.function(`f${count++}`, { version, uses }, code));
}

/** The result, and the number of signals that a wait has taken and that are open items. */
async function outcomeOf(execution) {
  const result = await execution.result();
  const { ledgers } = await node.client.stub.getEffects({ executionId: execution.id });
  const items = ledgers.flatMap(({ openItems }) => openItems);
  return [...result, items.filter(({ message }) => !message.includes("was accepted")).length];
}

/** Sends the item 1, and once the code holds it, `close` and the item 2. */
async function play(execution) {
  await execution.signal("item", 1);
  for await (const { event } of execution.stream()) if (event?.step?.endsWith(".hold@1")) break;
  await execution.signal("close");
  await execution.signal("item", 2);
  return await outcomeOf(execution);
}

const LOSERS = {
  wait: (ctx) => ctx.waitForSignal("item", item),
  helper: take,
  group: (ctx) => Promise.all([ctx.waitForSignal("item", item), ctx.waitForSignal("close", close)]),
};

const HANDLED = [[1], 2, 0];
const LISTED = [[1], 2, 1];
const RETURNED = [[], 1, 0];
const UNSTORED = [[], 2, 1];

/** The code of a block, and the stored items, the next item and the number of open items after its stop. */
const BODIES = {
  "stores a signal": [(ctx, items) => async () => (items.push(await take(ctx)), await hold(ctx)), HANDLED],
  "stores the result of a race": [
    (ctx, items) => async () => (items.push((await select(ctx)).value), await hold(ctx)),
    HANDLED,
  ],
  "has a finished scope that stored it": [
    (ctx, items) => async () => {
      await ctx.scope("inner", async () => void items.push(await take(ctx)));
      await hold(ctx);
    },
    HANDLED,
  ],
  "passes a signal to a function": [
    (ctx, items, put = (it) => items.push(it)) =>
      async () => (put(await take(ctx)), await hold(ctx)),
    LISTED,
  ],
  "passes the result of a race to a function": [
    (ctx, items, put = (it) => items.push(it.value)) =>
      async () => (put(await select(ctx)), await hold(ctx)),
    LISTED,
  ],
  "stores a signal only after a sleep": [
    (ctx, items) => async () => {
      const value = await take(ctx);
      await hold(ctx);
      items.push(value);
    },
    UNSTORED,
  ],
  "changes outer state only before its wait": [
    (ctx, items) => async () => {
      items.length = 0;
      const value = await ctx.waitForSignal("item", item);
      await ctx.sleep("hold", "1d");
      return value;
    },
    UNSTORED,
  ],
  "stores the result of a race only after a sleep": [
    (ctx, items) => async () => {
      const { value } = await select(ctx);
      await ctx.sleep("hold", "1d");
      items.push(value);
    },
    UNSTORED,
  ],
  "stores the state of a repeat": [
    (ctx, items) => () =>
      ctx.repeat("turns", 0, async (last, turn) => {
        if (turn === 1) return { done: false, value: await take(ctx) };
        items.push(last);
        await hold(ctx);
      }),
    HANDLED,
  ],
  "passes the state of a repeat to a helper": [
    (ctx, items, keep = async (it) => (items.push(it), await hold(ctx))) =>
      () =>
        ctx.repeat("turns", 0, async (last, turn) => {
          if (turn === 1) return { done: false, value: await take(ctx) };
          await keep(last);
        }),
    LISTED,
  ],
  "stores a signal only after a step": [
    (ctx, items) => async () => {
      const value = await take(ctx);
      await ctx.step("check", () => null);
      await hold(ctx);
      items.push(value);
    },
    UNSTORED,
  ],
  "has stored a signal after a sleep, and waits again": [
    (ctx, items) => async () => {
      const value = await take(ctx);
      await ctx.sleep("pause", 1);
      items.push(value);
      await Promise.all([ctx.waitForSignal("item", item), hold(ctx)]);
    },
    HANDLED,
  ],
  "stores the result of a repeat": [
    (ctx, items) => async () => {
      items.push(await ctx.repeat("turns", 0, async () => ({ done: true, value: await take(ctx) })));
      await hold(ctx);
    },
    HANDLED,
  ],
  "only waits": [(ctx) => async () => [await ctx.now(), await take(ctx), await hold(ctx)], RETURNED],
  "only races": [(ctx) => async () => [await select(ctx), await hold(ctx)], RETURNED],
};

async function cancelAtClose(ctx, block) {
  await ctx.waitForSignal("close", close);
  block.cancel();
  await block.catch(() => {});
}

const STOPS = {
  cancel: (ctx, body) => cancelAtClose(ctx, ctx.scope("block", body)),
  "cancel with retry": (ctx, body) => cancelAtClose(ctx, ctx.scope("block", body, { retry: { maxAttempts: 2 } })),
  race: (ctx, body) => ctx.race("period", { body, close: () => ctx.waitForSignal("close", close) }),
};

for (const [mode, options] of Object.entries(WORKERS)) {
  for (const [stop, run] of Object.entries(STOPS)) {
    for (const [title, [bodyOf, expected]] of Object.entries(BODIES)) {
      test(`a stopped block that ${title}: ${stop}, ${mode}`, LIMIT, async (t) => {
        const execution = await start(t, options, async (_, ctx) => {
          const items = [];
          await run(ctx, bodyOf(ctx, items));
          return [items, await ctx.waitForSignal("later", item)];
        });
        assert.deepEqual(await play(execution), expected);
      });
    }
  }

  test(`a cancelled repeat keeps the signal of an earlier iteration, ${mode}`, LIMIT, async (t) => {
    const execution = await start(t, options, async (_, ctx) => {
      const items = [];
      const turns = ctx.repeat("turns", 0, async (_, turn) => {
        if (turn === 1) items.push(await take(ctx));
        else await hold(ctx);
        return { done: false, value: 0 };
      });
      await cancelAtClose(ctx, turns);
      return [items, await ctx.waitForSignal("later", item)];
    });
    assert.deepEqual(await play(execution), HANDLED);
  });

  test(`a redrive retries the failure that has stopped a storing block, ${mode}`, LIMIT, async (t) => {
    let isRedriven = false;
    const pay = () => {
      if (!isRedriven) throw new Failure("DECLINED", { retryable: false });
    };
    const execution = await start(t, options, async (_, ctx) => {
      const items = [];
      const block = ctx.scope("block", async () => (items.push(await take(ctx)), await hold(ctx)));
      await ctx.waitForSignal("close", close);
      try {
        await ctx.step("pay", pay);
      } finally {
        block.cancel();
        await block.catch(() => {});
      }
      return [items, await ctx.waitForSignal("later", item)];
    });
    await assert.rejects(play(execution), /DECLINED/);
    isRedriven = true;
    await execution.redrive();
    assert.deepEqual(await outcomeOf(execution), HANDLED);
  });

  test(`a scope that continueAsNew stops keeps its signal, ${mode}`, LIMIT, async (t) => {
    const execution = await start(t, options, async (before, ctx) => {
      if (ctx.run > 1) return [before, await ctx.waitForSignal("later", item)];
      const items = [];
      const block = ctx.scope("block", async () => (items.push(await take(ctx)), await hold(ctx)));
      await Promise.race([block, ctx.waitForSignal("close", close)]);
      return ctx.continueAsNew(() => items);
    });
    // The end has stopped the handler of that signal.
    assert.deepEqual(await play(execution), LISTED);
  });

  test(`a scope that is cancelled after its return keeps its signal, ${mode}`, LIMIT, async (t) => {
    const execution = await start(t, options, async (before, ctx) => {
      if (ctx.run > 1) return [before, await ctx.waitForSignal("later", item)];
      const items = [];
      const { promise: stored, resolve: onStored } = deferred();
      const block = ctx.scope("block", async () => void onStored(items.push(await take(ctx))));
      await stored;
      // The scope has now returned, and its result is on the way.
      for (let jobs = 0; jobs < 20; jobs++) await null;
      block.cancel();
      return ctx.continueAsNew(() => items);
    });
    await execution.signal("item", 1);
    await execution.signal("item", 2);
    assert.deepEqual(await outcomeOf(execution), HANDLED);
  });

  for (const [kind, next] of Object.entries({ wait: take, race: async (ctx) => (await direct(ctx)).value })) {
    test(`a cancelled scope returns the signal that it has not received: ${kind}, ${mode}`, LIMIT, async (t) => {
      let isSent = false;
      const execution = await start(t, options, async (_, ctx) => {
        const items = [];
        const block = ctx.scope("block", async () => {
          items.push(await take(ctx));
          await Promise.all([next(ctx).then((it) => items.push(it)), hold(ctx)]);
        });
        await ctx.waitForSignal("close", close);
        // This signal arrives after the last result, and before the cancel.
        const command = ["signal", ctx.executionId, "item", "7", "--address", `http://${node.httpAddress}`];
        if (!isSent) execFileSync(orbit, command);
        isSent = true;
        block.cancel();
        return [items, await ctx.waitForSignal("later", item, { timeout: "2s" })];
      });
      await execution.signal("item", 1);
      await eventOf(execution, "StepAdded", "main.block@1.hold@1");
      await execution.signal("close");
      assert.deepEqual(await outcomeOf(execution), [[1], 7, 0]);
    });
  }

  for (const [name, lose] of Object.entries(LOSERS)) {
    for (const isEarly of [false, true]) {
      const outcome = isEarly ? "has its signal listed" : "leaves the signal to a later wait";
      test(`a losing ${name} in a branch that stores signals ${outcome}, ${mode}`, LIMIT, async (t) => {
        const execution = await start(t, options, async (_, ctx) => {
          const items = [];
          const work = async () => {
            await Promise.race([lose(ctx), ctx.sleep("round", 1)]);
            await ctx.waitForSignal("ready", other);
            items.push(await ctx.waitForSignal("next", item));
          };
          await ctx.race("block", { work, day: () => hold(ctx) });
          return [items];
        });
        await eventOf(execution, "StepAdded", "main.block@1.work@1.ready@1");
        if (isEarly) await execution.signal("item", 1);
        await execution.signal("other");
        await eventOf(execution, "StepAdded", "main.block@1.work@1.next@1");
        await execution.signal("item", 2);
        assert.deepEqual(await outcomeOf(execution), [[2], Number(isEarly)]);
      });
    }
  }

  test(`the signals in the buffer keep their order when a scope keeps its own, ${mode}`, LIMIT, async (t) => {
    const execution = await start(t, options, async (_, ctx) => {
      const items = [];
      const block = ctx.scope("block", async () => {
        for (let turn = 0; turn < 2; turn++) await ctx.scope("inner", async () => void items.push(await take(ctx)));
        await hold(ctx);
      });
      await ctx.waitForSignal("ready", other);
      await cancelAtClose(ctx, block);
      return [items, [await take(ctx), await take(ctx)]];
    });
    for (const number of [1, 2, 3, 4]) await execution.signal("item", number);
    await eventOf(execution, "StepAdded", "main.block@1.hold@1");
    await execution.signal("other");
    await execution.signal("close");
    assert.deepEqual(await outcomeOf(execution), [[1, 2], [3, 4], 0]);
  });
}

test("each variable of a declaration belongs to its function", () => {
  const mayStore = (start) => branchMayStoreSignal(`async (ctx) => { ${start}; got = await ctx.waitForSignal(); }`, []);
  const own = ["let a, got", "let a = [1, 2],\n got = 0", "var a, { b } = {}, got", "let a = () => { let b, c; }, got"];
  const outer = ["let a = [1, got]", "let a = 1\n a++, got = 0", "let got, alias = cart; alias.total = got"];
  assert.deepEqual(own.filter(mayStore), []);
  assert.deepEqual(outer.filter(mayStore), outer);
  const listener = "let a, got; got = await ctx.waitForSignal(); await ctx.waitForSignal(); state.last = got;";
  assert.equal(isDoneAtNextWait(listener, { isFirst: false }), false);
});

function direct(ctx) {
  return ctx.race("next", { item: () => ctx.waitForSignal("wait", item), day: () => ctx.sleep("day", "1d") });
}
