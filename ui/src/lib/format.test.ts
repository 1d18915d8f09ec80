import assert from "node:assert/strict";
import { test } from "node:test";
import {
  formatBytes,
  formatDuration,
  formatExactDuration,
  formatRelative,
  formatTimestamp,
  parseDuration,
  shellQuote,
} from "./format";
import { seededPicker } from "./testing";

test("durations have at most two units", () => {
  const texts = [-5, 999, 1250, 59_999, 60_000, 3_725_000, 604_800_000].map(formatDuration);
  assert.deepEqual(texts, ["0ms", "999ms", "1.2s", "59s", "1m", "1h 2m", "7d"]);
  assert.deepEqual([formatRelative(0, 90_000), formatRelative(2500, 0)], ["1m ago", "in 2s"]);
});

test("a duration survives an input field", () => {
  const pick = seededPicker(1);
  const factors = [0, 1, 7, 24, 60, 60, 999, 1000, 1000];
  for (let n = 0; n < 1000; n++) {
    const ms = pick(factors) * pick(factors) * pick(factors) * pick(factors);
    assert.equal(parseDuration("Grace", formatExactDuration(ms)), ms);
  }
  assert.deepEqual(
    [" ", "0", " 90 m "].map((text) => parseDuration("Grace", text)),
    [undefined, 0, 5_400_000],
  );
  for (const text of ["5", "-1s", "1.5h", "1w", "s", `${"9".repeat(400)}d`]) {
    assert.throws(() => parseDuration("Grace", text), /Grace must be a duration/);
  }
});

test("sizes use binary units", () => {
  assert.deepEqual([0, 1023, 1536, 2 ** 21].map(formatBytes), ["0 B", "1023 B", "1.5 KiB", "2 MiB"]);
});

test("a time names its zone, and one out of range does not throw", () => {
  assert.equal(formatTimestamp(0, 0), "1970-01-01 00:00:00 UTC");
  assert.equal(formatTimestamp(0, -210), "1969-12-31 20:30:00 UTC-3:30");
  assert.equal(formatTimestamp(2 ** 64, 0), "–");
});

test("shell arguments are quoted where needed", () => {
  assert.deepEqual(["a-1:b", "", "a[1]", "it's $x"].map(shellQuote), ["a-1:b", "''", "'a[1]'", "'it'\\''s $x'"]);
});
