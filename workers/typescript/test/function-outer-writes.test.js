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
