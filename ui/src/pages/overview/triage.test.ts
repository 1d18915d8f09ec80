import assert from "node:assert/strict";
import { test } from "node:test";
import type { ListProblemsResponse, ProblemCause } from "../../lib/schemas";
import { byUrgency, describeConcerns, expectedFailureFilter, isComplete, isStuck, stoppedEarly } from "./triage";

const group = { kind: "suspended", count: 0 };
const report = (fields = {}) => ({ groups: [group], as_of_ms: 1, ...fields }) as ListProblemsResponse;

test("a lower bound or an unreachable node makes an empty result incomplete", () => {
  assert.ok(isComplete(report()));
  assert.ok(!isComplete(report({ groups: [{ ...group, at_least: true }] })));
  assert.ok(!isComplete(report({ unreachable_nodes: [2] })));
  assert.ok(!isComplete(report({ groups: undefined })));
});

test("an unavailable or read-only shard makes a report incomplete", () => {
  assert.ok(!isComplete(report({ unavailable_shards: [0] })));
  assert.ok(byUrgency(report({ unavailable_shards: [0] }))[0].at_least);
  assert.ok(!isComplete(report({ read_only_shards: [0] })));
  assert.ok(!stoppedEarly(report({ groups: [{ kind: "stalled", at_least: true }], read_only_shards: [0] })));
});

test("open items are not stuck", () => {
  const groups = ["late_success", "dropped_signal", "cancelled_rerun"].map((kind) => ({ kind, count: 1 }));
  assert.ok(!groups.some(isStuck));
  assert.equal(describeConcerns(groups), "open items");
});

test("the list of an expected failure has its status and period", () => {
  const cause = (error_code: string) => ({ workflow: "pay", problem: { error_code } }) as ProblemCause;
  assert.deepEqual(expectedFailureFilter(cause("DECLINED"), 5), {
    status: "FAILED",
    workflow: "pay",
    error_code: "DECLINED",
    since: "5",
  });
  assert.equal(expectedFailureFilter(cause("TIMED_OUT")).status, "TIMED_OUT");
});
