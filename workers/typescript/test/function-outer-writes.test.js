// A finished block without steps that has changed an outer variable.
import assert from "node:assert/strict";
import { test } from "node:test";
import { eventOf, sharedNode, sharedWorker } from "./function-support.js";

const node = sharedNode();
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
  assert.equal((await eventOf(execution, "StepAdded", "main.add@1")).spec.build_id, undefined);
});
