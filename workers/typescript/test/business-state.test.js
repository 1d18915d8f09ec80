import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Client, Failure, signalRef } from "../dist/src/index.js";
import { DevNode } from "../dist/src/testing.js";
import { eventOf, sharedNode } from "./function-support.js";
import { serve, version } from "./support.js";

const node = sharedNode();
const workflows = readFileSync(new URL("../../testdata/business-state.yaml", import.meta.url), "utf8");
const go = signalRef("go");
const attributes = {
  stage: { type: "string", mutable: true },
  owner: { type: "string", mutable: true, value: "'ann'" },
  due: { type: "time", mutable: true },
};

async function firstChange(pages) {
  for await (const { changes } of pages) if (changes.length > 0) return changes[0];
}

test("filters", async () => {
  const { client } = node;
  await client.deploy(workflows);
  for (const [size, team] of ["a,b", "a", 'c"'].entries())
    await client.start("ticket", { team, size }, { id: `t${size}` });
  await client.start("checkout", {}, { id: "c" });
  while ((await client.countExecutions({ status: "failed" })).count < 2) await sleep(20);
  const child = (await client.listPage({ workflow: "payment" })).executions[0].id;
  const later = new Date(Date.now() + 86_400_000);
  for (const [filter, ids] of [
    [{ workflow: ["payment", "checkout"] }, ["c", child]],
    [{ attributes: { team: ["a,b", 'c"'] } }, ["t0", "t2"]],
    [{ attributes: { "size.in": [1] } }, ["t1"]],
    [{ attributes: { "*": "a" } }, ["t1"]],
    [{ problem: "stuck" }, []],
    [{ errorCode: "CARD_DECLINED", workflow: ["payment", "ticket"] }, [child]],
    [{ parent: "c" }, [child]],
    [{ idPrefix: "t1" }, ["t1"]],
    [{ step: "open" }, ["t0", "t1", "t2"]],
    [{ finishedUntil: later }, ["c", child]],
    [{ finishedSince: later }, []],
  ]) {
    const { executions } = await client.listPage(filter);
    assert.deepEqual(executions.map(({ id }) => id).sort(), ids.sort(), JSON.stringify(filter));
    assert.equal((await client.countExecutions(filter)).count, ids.length);
  }
  for (const filter of [{ workflow: [] }, { workflow: ["a,b", "c"] }, { attributes: { team: [] } }]) {
    await assert.rejects(client.countExecutions(filter), { name: "TypeError", message: /empty/ });
  }
});

test("the feed begins now without a wait, and resumes at a cursor", async (t) => {
  const waits = [];
  const call = (request, next) => (waits.push(request.request.waitMs), next(request));
  const client = new Client(["127.0.0.1:1", node.address], { interceptors: [{ call }] });
  t.after(() => client.close());
  await node.client.deploy(workflows);
  const filter = { workflow: "pay*", status: "failed" };
  const pages = client.followChanges(filter);
  const { changes, cursor, unavailableShards } = (await pages.next()).value;
  assert.deepEqual([changes, unavailableShards], [[], []]);
  await node.client.start("payment", {}, { id: "p" });
  const change = await firstChange(pages);
  assert.deepEqual([change.executionId, change.errorCode, change.expectedFailure], ["p", "CARD_DECLINED", true]);
  assert.deepEqual(waits.slice(0, 2), [undefined, 10_000n]);
  assert.deepEqual((await client.readChanges(filter, { cursor, start: "oldest" })).changes, [change]);
  await assert.rejects(client.readChanges({ kind: [] }), /kind is empty/);

  const other = await DevNode.start();
  t.after(() => other.stop());
  await assert.rejects(other.client.followChanges({}, { cursor }).next(), { code: "CURSOR_EXPIRED" });
});

test("a function sets attributes, whose values may change in a release, and fails as expected", async (t) => {
  const due = new Date("2030");
  const options = { version, uses: [go], attributes, expectedFailures: ["CARD_DECLINED"] };
  const release = (worker, stage) =>
    worker.function("review", options, async (_, ctx) => {
      await ctx.setAttributes("review", { stage, due });
      await ctx.waitForSignal("wait", go);
      await ctx.setAttributes("release", { owner: null });
      throw new Failure("CARD_DECLINED");
    });
  const [first, second] = [node.worker(), node.worker()];
  const execution = await node.start(t, first, release(first, "review"));
  await eventOf(execution, "StepAdded", "main.wait@1");
  assert.equal((await node.client.countExecutions({ attributes: { due, owner: "ann" } })).count, 1);
  await execution.stopWorker();
  release(second, "in review");
  serve(t, second);
  await execution.signal("go");
  await eventOf(execution, "WorkflowFailed");
  const [summary] = (await node.client.listPage({ workflow: "review" })).executions;
  assert.deepEqual([Object.keys(summary.attributes).sort(), summary.attributes.stage], [["due", "stage"], "review"]);
  const failures = node.client.followChanges({ workflow: "review", status: "failed" }, { start: "oldest" });
  assert.ok((await firstChange(failures)).expectedFailure);
});

test("an invalid attribute suspends the function", async (t) => {
  for (const [index, values] of [{ missing: 1 }, { due: new Date(NaN) }, new Map([["stage", "a"]])].entries()) {
    const worker = node.worker();
    const invalid = worker.function(`invalid${index}`, { version, attributes }, (_, ctx) =>
      ctx.setAttributes("a", values),
    );
    const { error } = await eventOf(await node.start(t, worker, invalid), "StepSuspended");
    assert.equal(error.code, "FUNCTION_INVALID");
  }
});
