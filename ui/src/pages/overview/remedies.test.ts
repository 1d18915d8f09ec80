import assert from "node:assert/strict";
import { test } from "node:test";
import type { ProblemCause } from "../../lib/schemas";
import { statusStyle } from "../../lib/status";
import { FAILURE_KINDS, STUCK_KINDS } from "../executions/filter";
import { causeActions, groupActions, REMEDIES } from "./remedies";

const cause = (advice: string | undefined, count = 1) => ({ advice, count }) as ProblemCause;
const failed = (count: number, ...causes: ProblemCause[]) => groupActions({ kind: "failed", count, causes });

test("each kind of problem has a remedy and a tone", () => {
  for (const kind of [...STUCK_KINDS, ...FAILURE_KINDS]) {
    assert.ok(REMEDIES[kind], kind);
    assert.notEqual(statusStyle(kind).tone, "neutral", kind);
  }
});

test("a cause offers a rerun instead of a redrive if that is its advice", () => {
  assert.deepEqual(causeActions("failed", cause("rerun")), ["rerun", "delete"]);
  assert.equal(causeActions("failed", cause(undefined))[0], "redrive");
});

test("a group leads with a rerun if all causes advise it, and keeps the redrive for untested executions", () => {
  assert.deepEqual(failed(1, cause("rerun")), { fix: "rerun", others: ["delete"] });
  assert.deepEqual(failed(2, cause("rerun", 2)), { fix: "rerun", others: ["redrive", "delete"] });
  assert.equal(failed(2, cause("rerun"), cause("redrive")).fix, "redrive");
});
