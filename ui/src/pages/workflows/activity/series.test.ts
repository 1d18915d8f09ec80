import assert from "node:assert/strict";
import { test } from "node:test";
import type { ActivityInterval } from "../../../lib/schemas";
import { errorCodeSeries, failureSeries, stack } from "./series";

function read(seriesOf: typeof failureSeries, fields: Partial<ActivityInterval>) {
  const interval = { failed: 0, failed_attempts: 0, ...fields } as ActivityInterval;
  return Object.fromEntries(seriesOf([interval]).map(({ label, value }) => [label, value(interval)]));
}

test("expected failures are counted apart, if there are any", () => {
  assert.deepEqual(read(failureSeries, { failed: 5, expected_failures: 3 }), {
    Attempts: 0,
    Executions: 2,
    Expected: 3,
  });
  assert.deepEqual(read(failureSeries, { failed: 5 }), { Attempts: 0, Executions: 5 });
});

test("the error codes add up to all failures", () => {
  const failures_by_code = { A: 1, B: 2, C: 3, D: 4, E: 5, F: 6, G: 7, OTHER: 9 };
  assert.deepEqual(read(errorCodeSeries, { failed: 40, failures_by_code }), {
    B: 2,
    C: 3,
    D: 4,
    E: 5,
    F: 6,
    G: 7,
    "Other codes": 10,
    "Code not recorded": 3,
  });
  assert.deepEqual(read(errorCodeSeries, { failed: 2 }), { "Code not recorded": 2 });
  assert.deepEqual(read(errorCodeSeries, {}), {});
});

test("a small value on a full stack stays visible", () => {
  const [, absent, [bottom, height]] = stack([9999, 0, 1], 10_000);
  assert.equal(absent[1], 0);
  assert.ok(height > 0.01 && bottom + height < 1.0001);
});
