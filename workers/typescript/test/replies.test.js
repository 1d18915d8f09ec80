// Replies to signals, and redrives with a correction.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { z } from "zod";
import { Blobs, Client, FolderStore, ReplyTimeoutError, signalRef } from "../dist/src/index.js";
import { eventOf, sharedNode } from "./function-support.js";
import { mockNode } from "./mock-node.js";
import { oneStep, orbit, serve, tempDir, version } from "./support.js";

const node = sharedNode();
const source = readFileSync("../testdata/replies.yaml", "utf8");
const [ask, go] = [signalRef("ask", { payload: z.number(), reply: z.number() }), signalRef("go")];
const start = { workflow: "divide", input: { n: 100 } };
const open = (id) => node.client.signalWithStart("divide", start.input, { id, signalName: "open" });

/** A function on a worker that parks it at each wait. */
function define(name, code) {
  const worker = node.worker({ maxIdleFunctions: 0 });
  return [worker, worker.function(name, { version, uses: [ask, go] }, (_, ctx) => code(ctx))];
}

test("the dedup id of a timeout gets the reply, and a failure leaves a signal unanswered", async () => {
  await node.client.deploy(source);
  const execution = node.client.execution("slow");
  const timeout = await execution.signalAndWait("by", 5, { start, timeoutMs: 200 }).catch((error) => error);
  assert.ok(timeout instanceof ReplyTimeoutError);
  await open("slow");
  const { dedupId } = timeout;
  assert.equal(await execution.signalAndWait("by", 5, { dedupId }), 20);
  await assert.rejects(execution.signalAndWait(signalRef("by", { reply: z.string() }), 5, { dedupId }), /reply: /);
  const unanswered = { name: "SignalUnansweredError", errorCode: "EXPRESSION_ERROR" };
  await assert.rejects((await open("zero")).signalAndWait("by", 0), unanswered);
});

test("the wait moves to another node without resending, and its error has the dedup id", async (t) => {
  const codes = [undefined, "NO_LEADER", undefined, "NOT_FOUND"];
  const [first, second] = [await mockNode(t, () => codes.shift()), await mockNode(t, () => codes.shift())];
  const client = new Client([first.address, second.address]);
  t.after(() => client.close());
  const reply = client.execution("e").signalAndWait("by", 1, { dedupId: "d" });
  await assert.rejects(reply, { code: "NOT_FOUND", message: /was sent with the dedup id d$/ });
  const sent = ({ requests }) => requests.map(([method, , { dedupId }]) => `${method} ${dedupId}`).join();
  assert.deepEqual([sent(first), sent(second)], ["SignalExecution d,WaitReply d", "WaitReply d,WaitReply d"]);
});

test("each sender gets its reply across iterations and runs", async (t) => {
  const chat = define("chat", async (ctx) => {
    await ctx.repeat("turns", null, async (value, iteration) => {
      const [first, second] = await Promise.all([1, 2].map(() => ctx.receiveSignal("a".repeat(64), ask)));
      await second.reply(second.payload * 2);
      await ctx.scope("inner", () => first.reply(first.payload * 2));
      return { done: iteration === 2, value };
    });
    return ctx.continueAsNew({});
  });
  const execution = await node.start(t, ...chat);
  const replies = await Promise.all([1, 2, 3, 4, 5, 6].map((n) => execution.signalAndWait(ask, n)));
  assert.deepEqual(replies, [2, 4, 6, 8, 10, 12]);
});

test("replies survive a rename and reruns", async (t) => {
  const release = (name, options) =>
    define("renamed", async (ctx) => {
      for (let turn = 0; turn < 2; turn++) {
        const { payload, reply } = await ctx.receiveSignal(name, ask, options);
        if (payload === 2) await ctx.waitForSignal("go", go);
        await reply(-payload);
      }
    });
  const execution = await node.start(t, ...release("old"));
  assert.equal(await execution.signalAndWait(ask, 1), -1);
  const second = execution.signalAndWait(ask, 2);
  await eventOf(execution, "StepAdded", "main.go@1");
  await execution.stopWorker();
  serve(t, release("new", { was: "old" })[0]);
  await execution.signal("go");
  await eventOf(execution, "WorkflowCompleted");
  assert.equal(await second, -2);
  const rerun = (id, step) => {
    execFileSync(orbit, ["rerun", execution.id, "--from", step, "--id", id, `--address=http://${node.httpAddress}`]);
    return node.client.execution(id);
  };
  await eventOf(rerun("kept", "main.old_reply@2"), "WorkflowCompleted");
  assert.equal(await rerun("again", "main.old@2").signalAndWait(ask, 3), -3);
});

for (const [name, code, message] of [
  ["race", (ctx) => ctx.race("first", { ask: () => ctx.receiveSignal("ask", ask) }), /cannot leave its scope/],
  ["key", (ctx) => ctx.receiveSignal("ask", signalRef("paid", { keyed: true })), /a keyed signal has no reply/],
  ["omission", async (ctx) => void (await ctx.receiveSignal("ask", ask)).reply(1), /ask_reply@1 .* never awaited/],
]) {
  test(`a reply that would be lost suspends the function: ${name}`, async (t) => {
    const execution = await node.start(t, ...define(name, code));
    await execution.signal("ask", 1);
    assert.match((await eventOf(execution, "StepSuspended")).error.message, message);
  });
}

test("a reply passes through the blob store", async (t) => {
  const echo = define("echo", (ctx) => ctx.receiveSignal("go", go).then(({ payload, reply }) => reply(payload)));
  const { id } = await node.start(t, ...echo);
  const client = new Client(node.address, { blobs: new Blobs(new FolderStore(tempDir())) });
  t.after(() => client.close());
  const { file } = await client.execution(id).signalAndWait(go, { file: Buffer.from([255]) });
  assert.deepEqual([...file], [255]);
});

test("a redrive corrects the input or ends an attempt", async (t) => {
  await node.client.deploy(`${source}---${oneStep("hang")}`);
  const failed = await node.client.start("invert", { n: 0 });
  await assert.rejects(failed.result());
  await failed.redrive({ input: { n: 4 }, changeCompensations: true });
  assert.equal(await failed.result(), 25);

  const worker = node.worker();
  worker.task("hang", { version }, (_, { signal }) => once(signal, "abort").then(() => null));
  serve(t, worker);
  const hanging = await node.client.start("hang", { value: 1 });
  await eventOf(hanging, "StepDispatched");
  await hanging.redrive({ steps: ["only"], action: "resolve", output: 7, endAttempt: true });
  assert.equal(await hanging.result(), 7);
});
