import assert from "node:assert/strict";
import { test } from "node:test";
import type { Explanation, UnitSummary } from "../../../lib/schemas";
import { isPossible, suggestedAction } from "./rules";

const suspended = { status: "SUSPENDED" } as UnitSummary;

function explain(status: string, fields: Partial<Explanation> = {}): Explanation {
  return {
    summary: { status, run: 1, finished_at_ms: status === "FAILED" ? 9 : undefined },
    latest_run: 1,
    ...fields,
  } as Explanation;
}

test("the suggestion removes the first obstacle", () => {
  const waiting = { status: "WAITING", wait: { signals: ["paid"] } } as UnitSummary;
  assert.deepEqual(suggestedAction(explain("PAUSED", { units: [suspended] })), { kind: "resume" });
  assert.deepEqual(suggestedAction(explain("RUNNING", { units: [suspended, waiting] })), { kind: "retry" });
  assert.deepEqual(suggestedAction(explain("RUNNING", { units: [waiting] })), { kind: "signal", signal: "paid" });
  assert.deepEqual(suggestedAction(explain("FAILED", { compensation: "none" })), { kind: "retry" });
});

test("a back-off can be ended only while the run is running", () => {
  const action = { kind: "retry_now", unit: { status: "RETRY_WAIT" } as UnitSummary } as const;
  assert.deepEqual(suggestedAction(explain("RUNNING", { units: [action.unit] })), action);
  assert.ok(!isPossible(action, explain("PAUSED")));
});

test("a rerun starts at a whole step of a finished run", () => {
  const keys = ["ship", "ship[2]", "pack.label", "compensate:ship"];
  const offered = (status: string) =>
    keys.filter((key) => isPossible({ kind: "rerun", unit: { key } as UnitSummary }, explain(status)));
  assert.deepEqual(offered("FAILED"), ["ship", "pack.label"]);
  assert.deepEqual(offered("RUNNING"), []);
});

test("no redrive is offered that the node would refuse", () => {
  for (const fields of [{ compensation: "completed" }, { parent_execution_id: "p" }, { latest_run: 2 }]) {
    assert.equal(suggestedAction(explain("FAILED", fields)), undefined);
  }
  assert.ok(isPossible({ kind: "fail", unit: suspended }, explain("RUNNING")));
  assert.ok(!isPossible({ kind: "fail", unit: suspended }, explain("FAILED")));
});
