import assert from "node:assert/strict";
import { test } from "node:test";
import { formatJson } from "../../lib/json";
import { toDraft, toOverrideDraft, toSettings } from "./draft";

test("an unedited form keeps all settings", () => {
  const overrides = Object.fromEntries(["", " a\n", "__proto__"].map((key) => [key, { concurrency: 0 }]));
  for (const settings of [
    { task: "mail.*", concurrency: 0, fair: true, within: "shop-*", locked: true, overrides: {} },
    { workflow: "sync", key: "input.id", key_per_run: true, rate: "5/s", burst: 2, when_full: "skip", overrides },
    { workflow: "sync-*", when_full: "debounce", quiet_period: "30s", max_delay: "5m", queue_timeout: "1h", overrides },
  ]) {
    assert.deepEqual(JSON.parse(formatJson(toSettings(toDraft(settings)))), settings);
  }
});

test("input that a request would lose is refused", () => {
  const withKeys = (...keys: string[]) => ({ ...toDraft(), overrides: keys.map((key) => toOverrideDraft(key)) });
  assert.throws(() => toSettings(withKeys("a", '"a"')), /two overrides/);
  assert.throws(() => toSettings(withKeys(" ")), /needs a key/);
  for (const concurrency of ["ten", "-1", "1.5", "9".repeat(400)]) {
    assert.throws(() => toSettings({ ...toDraft(), concurrency }), /whole number/);
  }
});
