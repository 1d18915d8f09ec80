import assert from "node:assert/strict";
import { test } from "node:test";
import { compensatedKey, stepOf, unitOfEvent } from "./keys";

test("a key has the same step whatever its numbers", () => {
  let seed = 11;
  const random = (limit: number) => (seed = (seed * 48271) % 2147483647) % limit;
  const suffix = (open: string, close = "") => (random(2) ? open + random(100_000) + close : "");
  const prefixes = [
    ["", ""],
    ["compensate:", "compensate:"],
    ["on:exit~2.", "on:exit."],
    ["on:event:p1@7.", "on:event:p1."],
  ];
  for (let round = 0; round < 1000; round++) {
    const [keyPrefix, stepPrefix] = prefixes[random(prefixes.length)];
    const ids = Array.from({ length: 1 + random(4) }, () => `s_${random(100)}`);
    const segments = ids.map((id) => id + suffix("[", "]") + suffix("#") + suffix("~"));
    assert.equal(stepOf(keyPrefix + segments.join(".")), stepPrefix + ids.join("."));
  }
});

test("timers and compensations lead to their units", () => {
  assert.equal(unitOfEvent("deadline:ship[2]"), "ship[2]");
  assert.equal(unitOfEvent("start:"), undefined);
  assert.equal(compensatedKey("compensate:ship[2]"), "ship[2]");
  assert.equal(compensatedKey("ship"), undefined);
});

test("the units of a function have the steps that the node gives them", () => {
  assert.equal(stepOf("main.@12"), "main.@");
  assert.equal(stepOf(`main.turn@1#2.tool@k${"0a".repeat(16)}`), "main.turn.tool");
});
