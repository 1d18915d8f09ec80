import assert from "node:assert/strict";
import { test } from "node:test";
import { HeldTasks } from "../dist/src/session/held-tasks.js";

const task = { token: "token", taskName: "task", input: new Uint8Array() };

test("heartbeats are coalesced, and the latest details are sent within the heartbeat timeout", (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const sent = [];
  const held = new HeldTasks(
    () => {},
    () => held.drainInto({ taskHeartbeat: (_, details) => sent.push(details[0]) }),
  );
  held.start({ ...task, heartbeatTimeoutMs: 400n });
  for (const burst of [[1], [2, 3, 4]]) {
    for (const n of burst) held.heartbeat("token", Uint8Array.of(n));
    held.heartbeat("token");
    t.mock.timers.tick(200);
  }
  assert.deepEqual(sent, [1, 4]);
});

test("a timeout beyond the range of a timer does not fire early", (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const events = [];
  new HeldTasks(
    ({ type }) => events.push(type),
    () => {},
  ).start({ ...task, timeoutMs: 2n ** 31n + 1_000n });
  t.mock.timers.tick(2 ** 31 - 1);
  assert.deepEqual(events, ["task"]);
  t.mock.timers.tick(1_001);
  assert.deepEqual(events, ["task", "cancel"]);
});

test("the reason for resending is logged once", (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const logs = [];
  const held = new HeldTasks(
    ({ type, message }) => type === "log" && logs.push(message),
    () => {},
  );
  held.start(task);
  held.finish("token", { output: new Uint8Array() });
  const refusal = { token: "token", errorCode: "OVERLOADED", reason: "no space" };
  for (const ack of [refusal, refusal]) held.acknowledge(ack);
  assert.deepEqual(logs, ["resending a result of task: no space"]);
});

test("a refused output is a warning, and a late one is not", () => {
  const warnings = [];
  const held = new HeldTasks(
    ({ level, message }) => level === "warn" && warnings.push(message),
    () => {},
  );
  for (const reason of ["too late", "OUTPUT_CONTRACT_VIOLATION"]) {
    held.start({ ...task, executionId: "e", stepId: "s" });
    held.finish("token", { output: new Uint8Array() });
    held.acknowledge({ token: "token", reason });
  }
  assert.deepEqual(warnings, ["the output of task (execution e, step s) was refused: OUTPUT_CONTRACT_VIOLATION"]);
});
