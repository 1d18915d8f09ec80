import assert from "node:assert/strict";
import { test } from "node:test";
import { mergeGroups } from "./groups";

test("groups are added up across pages, and sorted again", () => {
  const group = (message: string, count: number) => ({ message, count });
  const merged = mergeGroups([group("a", 3), group("b", 2)], undefined, [group("b", 2), group("c", 1)]);
  assert.deepEqual(merged, [group("b", 4), group("a", 3), group("c", 1)]);
});
