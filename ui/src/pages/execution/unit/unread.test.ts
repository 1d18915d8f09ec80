import assert from "node:assert/strict";
import { test } from "node:test";
import type { UnitSummary } from "../../../lib/schemas";
import { unreadEvents } from "./unread";

const STARTED = "StepScheduled StepDispatched";
const RETRIED = `${STARTED} StepAttemptFailed RetryScheduled TimerFired `;
const SUSPENDED = `${STARTED} StepAttemptFailed StepSuspended`;

/** Counts the requests for a unit's events, and checks that they ask for exactly those that exist. */
function requests(types: string, fields: Partial<UnitSummary> & { status: string }): number {
  let attempt = 0;
  const events = types
    .split(" ")
    .map((type, seq) => ({ type, seq, timestamp_ms: seq, attempt: type === "StepScheduled" ? ++attempt : undefined }));
  const unit = { key: "a", step: "a", first_seq: 0, started_at_ms: 0, dispatched_at_ms: 1, attempt, ...fields };
  for (let count = 0, read = 0; ; count++) {
    const limit = unreadEvents(unit, events.slice(0, read));
    assert.equal(limit === 0, read === events.length, `after ${read} events`);
    if (limit === 0) return count;
    read += limit;
    assert.ok(read <= events.length, "the node would scan to the end of the run");
  }
}

test("a first attempt takes one request", () => {
  assert.equal(requests(SUSPENDED, { status: "SUSPENDED" }), 1);
  assert.equal(requests(STARTED, { status: "DISPATCHED" }), 1);
  assert.equal(requests(`${STARTED} StepSucceeded`, { status: "SUCCEEDED", finished_at_ms: 2 }), 1);
});

test("a suspension before a redrive does not end the reading", () => {
  assert.equal(requests(`${SUSPENDED} WorkflowRedriven ${SUSPENDED}`, { status: "SUSPENDED" }), 3);
});

test("many attempts take few requests", () => {
  for (const retries of [1, 2, 9, 500]) {
    assert.ok(requests(RETRIED.repeat(retries) + SUSPENDED, { status: "SUSPENDED" }) <= 12);
  }
});
