// Filter values, times and durations that a client or a worker could misread.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Failure } from "../dist/src/index.js";
import { encodeFilter } from "../dist/src/listing.js";
import { sharedNode } from "./function-support.js";
import { deferred, oneStep, serve, version } from "./support.js";

const node = sharedNode();

test("a filter value must be a scalar", async () => {
  const values = [["a", {}], new Set(["a"]), { gt: 1 }, Object.create(null), () => "a", NaN, new Date(NaN)];
  for (const plan of [...values, null, undefined]) {
    await assert.rejects(node.client.countExecutions({ attributes: { plan } }), /the attribute "plan" takes one/);
  }
  for (const name of ["version", "schedule", "parent", "step"]) {
    await assert.rejects(node.client.listPage({ [name]: ["a", "b"] }), new RegExp(`the filter ${name} takes one`));
  }
  await assert.rejects(node.client.countExecutions({ attributes: new Map([["plan", "a"]]) }), /must be an object/);
});

test("a scalar, or an object with a text of its own, is sent as text", () => {
  const attributes = {
    a: "[object A]",
    b: false,
    c: 2n ** 64n,
    d: new Date(0),
    e: { toString: () => "1.5" },
    f: ["x"],
  };
  assert.deepEqual(Object.values(encodeFilter({ attributes }).fields.attributes), [
    "[object A]",
    "false",
    "18446744073709551616",
    "1970-01-01T00:00:00.000Z",
    "1.5",
    "x",
  ]);
});

test("a time is not a delay", async () => {
  await node.client.deploy(oneStep("delayed"));
  for (const startAfterMs of [Date.now() + 3_600_000, new Date()]) {
    await assert.rejects(node.client.start("delayed", { value: 1 }, { startAfterMs }), /is a Unix time; use startAt/);
  }
  for (const startAfterMs of [-5, 100 * 365 * 86_400_000]) {
    assert.ok((await node.client.start("delayed", { value: 1 }, { startAfterMs })).created);
  }
});

test("a time as a retry delay is logged", async (t) => {
  const warnings = [];
  const finished = deferred();
  const worker = node.worker({
    logger: { info() {}, warn: (message) => warnings.push(message) },
    onMetric: (metric) => metric.type === "task" && finished.resolve(),
  });
  worker.task("busy", { version }, () => {
    throw new Failure("BUSY", { retryAfterMs: Date.now() + 60_000 });
  });
  serve(t, worker);
  await node.client.deploy(oneStep("busy"));
  await node.client.start("busy", { value: 1 });
  await finished.promise;
  assert.match(warnings.join(), /retryAfterMs of the failure BUSY is a Unix time/);
});
