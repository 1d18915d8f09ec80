import assert from "node:assert/strict";
import { test } from "node:test";
import { consentFields, mayNeedConsent } from "./consent";

test("consent is asked for unless a prediction rules it out for all executions", () => {
  const harmless = { tested: 2, refusals: [], needs_consent: [] };
  assert.ok(!mayNeedConsent(harmless, 2));
  assert.ok(mayNeedConsent(harmless, 3));
  assert.ok(mayNeedConsent(undefined, 2));
  assert.ok(mayNeedConsent({ ...harmless, needs_consent: [{ message: "repeats", execution_ids: ["a"] }] }, 2));
});

test("a cluster that cannot skip does not get the skipped ids", () => {
  const ids = ["a", "b"];
  assert.deepEqual(consentFields(ids, ["a"], "skip", { canSkip: true }), { execution_ids: ids, on_repeat: "skip" });
  assert.deepEqual(consentFields(ids, ["a"], "skip", { canSkip: false }), { execution_ids: ["b"] });
});
