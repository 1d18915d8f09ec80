import assert from "node:assert/strict";
import { test } from "node:test";
import { asLowerBound, shardsAre, unavailableShards } from "./partial";

test("a shard is unavailable if any report omits it", () => {
  const shards = unavailableShards({ unavailable_shards: [10, 2] }, {}, undefined, { unavailable_shards: [2] });
  assert.equal(shardsAre(shards), "Shards 2, 10 are");
  assert.equal(shardsAre([0]), "Shard 0 is");
});

test("a count that omits a shard is a lower bound", () => {
  assert.ok(asLowerBound({ at_least: false, unavailable_shards: [0] }).at_least);
  assert.ok(!asLowerBound({ at_least: false, unavailable_shards: [] }).at_least);
});
