// A start that waits for the result.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { z } from "zod";
import { Client, OrbitError } from "../dist/src/index.js";
import { sharedNode } from "./function-support.js";
import { mockNode } from "./mock-node.js";

const node = sharedNode();
const source = readFileSync("../testdata/start-and-wait.yaml", "utf8");

/** A client that lists its requests. `rewait` replaces the `waitMs` of a start that has one. */
async function recording(t, rewait) {
  await node.client.deploy(source);
  const methods = [];
  const call = (call, next) => {
    methods.push(call.method.match(/\/(\w+)Execution/)[1]);
    if (call.request.waitMs) call.request.waitMs = rewait();
    return next(call);
  };
  const client = new Client(node.address, { interceptors: [{ call }] });
  t.after(() => client.close());
  return { client, methods };
}

function refuse() {
  throw new OrbitError("FORBIDDEN", "the caller may not read");
}

for (const [name, rewait, expected] of [
  ["a final state needs one request", () => 10_000n, "Start"],
  ["an unfinished state is followed by a wait", () => 0n, "Start,Wait"],
  ["an older node gets a separate wait", () => undefined, "Start,Wait"],
  ["a refused wait does not prevent the start", refuse, "Start,Start,Wait"],
]) {
  test(name, async (t) => {
    const { client, methods } = await recording(t, rewait);
    assert.equal(await client.startAndWait("nap", { n: 5 }, { schema: z.number() }), 20);
    assert.equal(methods.join(), expected);
    await assert.rejects(client.startAndWait("nap", { n: 0 }), { name: "ExecutionError", code: "EXPRESSION_ERROR" });
  });
}

test("an abort ends the wait, and not the execution", async (t) => {
  const { client } = await recording(t, () => 60_000n);
  const options = { id: "late", startAfterMs: 3_600_000 };
  await client.start("nap", {}, options);
  const signal = AbortSignal.timeout(100);
  await assert.rejects(client.startAndWait("nap", {}, { ...options, signal }), { name: "TimeoutError" });
  assert.equal((await client.execution("late").state()).status, "RUNNING");
});

test("a retry on another node repeats the id", async (t) => {
  const nodes = [await mockNode(t, () => "OUTCOME_UNKNOWN"), await mockNode(t, () => "INVALID_INPUT")];
  const client = new Client(nodes.map(({ address }) => address));
  t.after(() => client.close());
  await assert.rejects(client.startAndWait("nap"), { code: "INVALID_INPUT" });
  assert.ok(nodes[0].requests[0][2].executionId);
  assert.deepEqual(nodes[0].requests, nodes[1].requests);
});

test("only the repeat of a wait that may have arrived states its age", async (t) => {
  const codes = ["NO_LEADER", "OUTCOME_UNKNOWN", "NOT_FOUND", "OUTCOME_UNKNOWN"];
  const ages = [];
  const mock = await mockNode(t, (_token, _method, metadata) => {
    ages.push(/^\d+$/.test(metadata.get("orbit-retry-age-ms")[0]));
    return codes.shift();
  });
  const client = new Client(mock.address);
  t.after(() => client.close());
  await assert.rejects(client.startAndWait("nap"), { code: "NOT_FOUND", message: /mock$/ });
  await client.start("nap");
  assert.deepEqual(ages, [false, false, true, false, false]);
});

for (const [failing, code, note] of [
  ["StartExecution", "OUTCOME_UNKNOWN", "may have started"],
  ["WaitExecution", "FORBIDDEN", "has started"],
]) {
  test(`an error says that the execution ${note}`, async (t) => {
    const mock = await mockNode(t, (_, method) => (method === failing ? code : undefined));
    const client = new Client(mock.address, { retryForMs: 0 });
    t.after(() => client.close());
    const error = await client.startAndWait("nap").catch((error) => error);
    const message = `${code}: mock; execution ${mock.requests[0][2].executionId} ${note}`;
    assert.deepEqual([error.name, error.code, error.message], ["OrbitError", code, message]);
    assert.ok(error.stack.includes(message));
  });
}
