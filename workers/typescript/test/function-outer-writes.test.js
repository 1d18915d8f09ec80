// Finished blocks that have changed an outer variable.
import assert from "node:assert/strict";
import { test } from "node:test";
import { signalRef } from "../dist/src/index.js";
import { eventOf, sharedNode, sharedWorker } from "./function-support.js";
import { serve, version } from "./support.js";

const node = sharedNode();
const uses = ["item", "close"].map((name) => signalRef(name));
const [item, close] = uses;
const { start } = sharedWorker(node, [], {
  async stepless({ ctx }) {
    const amounts = [];
    await ctx.scope("add", () => void amounts.push(7));
    await ctx.sleep("pause", 50);
    return amounts;
  },
});

test("a replay enters a block without steps that changes an outer variable", async () => {
  const execution = await start("stepless");
  assert.deepEqual(await execution.result(), [7]);
  assert.match((await eventOf(execution, "StepAdded", "main.add@1")).spec.build_id, /^~/);
});

const stops = {
  race: {
    block: "main.batch@1",
    wait: "main.batch@1.fill@1.first@1",
    run: (ctx, fill) => ctx.race("batch", { fill, close: () => ctx.waitForSignal("close", close) }),
  },
  deadline: {
    block: "main.fill@1",
    wait: "main.fill@1.first@1",
    run: (ctx, fill) => ctx.scope("fill", fill, { deadline: "2s" }).catch(() => {}),
  },
};
const nextSteps = {
  wait: (ctx) => ctx.waitForSignal("next", item),
  charge: (ctx) => ctx.step("charge", () => "charged"),
  scope: (ctx) => ctx.scope("inner", () => ctx.waitForSignal("next", item)),
};

for (const [stop, { block, wait, run }] of Object.entries(stops)) {
  for (const [kind, next] of Object.entries(nextSteps)) {
    test(`a stopped block ends at its last recorded step: ${stop}, ${kind}`, { timeout: 20_000 }, async (t) => {
      const define = (worker) =>
        worker.function(`${stop}_${kind}`, { version, uses }, async (_, ctx) => {
          const items = [];
          await run(ctx, async () => {
            items.push(await ctx.waitForSignal("first", item));
            items.push(await next(ctx));
          });
          const sent = await ctx.step("send", (batch) => batch, items);
          await ctx.sleep("pause", 50);
          return [sent, items];
        });
      const [first, second] = [node.worker(), node.worker({ maxIdleFunctions: 0 })];
      const execution = await node.start(t, first, define(first));
      await eventOf(execution, "StepAdded", wait);
      await execution.stopWorker();
      await execution.signal("item", 7);
      await execution.signal("close");
      await eventOf(execution, "StepClosing", block);
      define(second);
      serve(t, second);
      assert.deepEqual(await execution.result(), [[7], [7]]);
    });
  }
}

/** Helpers that get only the context. Each adds 1 to `state.total`, except the last. */
function helpersOf(state) {
  const fetch = (ctx) => ctx.step("fetch", () => 1);
  async function add(ctx) {
    state.total += await ctx.step("fetch", () => 1);
  }
  const increment = () => state.total++;
  const count = async (ctx) => void (state.total += ctx.run);
  const helpers = {
    async assigns(ctx) {
      state.total += await fetch(ctx);
    },
    async calls(ctx) {
      await fetch(ctx);
      increment();
    },
    async nested(ctx) {
      await ctx.now();
      await add(ctx);
    },
    async stepless(ctx) {
      await fetch(ctx);
      await count(ctx);
    },
    async pure(ctx) {
      let sum = 0;
      for (const turn of [1, 2]) sum += turn * (await fetch(ctx));
      return sum;
    },
  };
  const { assigns, calls, nested, stepless, pure } = helpers;
  return {
    assigns: (ctx) => async (_, turn) => (await assigns(ctx), await ctx.now(), { done: turn === 300 }),
    calls: (ctx) => async (_, turn) => (await calls(ctx), await ctx.now(), { done: turn === 300 }),
    nested: (ctx) => async (_, turn) => (await nested(ctx), { done: turn === 300 }),
    stepless: (ctx) => async (_, turn) => (await stepless(ctx), await ctx.now(), { done: turn === 300 }),
    pure: (ctx) => async (_, turn) => (await pure(ctx), { done: turn === 300 }),
  };
}

for (const kind of Object.keys(helpersOf())) {
  test(`a long repeat is sampled only if its helpers change nothing: ${kind}`, { timeout: 60_000 }, async (t) => {
    const replayed = [];
    const worker = node.worker({ parkAfterMs: 1_000, onReplay: ({ steps }) => replayed.push(steps) });
    const definition = worker.function(`long_${kind}`, { version }, async (_, ctx) => {
      const state = { total: 0 };
      await ctx.repeat("turns", 0, helpersOf(state)[kind](ctx));
      await ctx.sleep("pause", 1_200);
      return state.total;
    });
    const result = await (await node.start(t, worker, definition)).result();
    assert.deepEqual([result, replayed.at(-1) > 500], kind === "pure" ? [0, false] : [300, true]);
    assert.ok(replayed.length > 0);
  });
}
