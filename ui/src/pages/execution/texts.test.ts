import assert from "node:assert/strict";
import { test } from "node:test";
import { textsIn } from "./texts";

test("texts with lines or many words are found with their paths", () => {
  const long = "word ".repeat(20);
  const value = { id: "x".repeat(100), parts: [{ kind: "text", content: "a\nb" }], note: long, count: 7, none: null };
  assert.deepEqual(textsIn(value), [
    { path: "parts[0].content", text: "a\nb" },
    { path: "note", text: long },
  ]);
  assert.deepEqual(textsIn(long), [{ path: "", text: long }]);
  assert.equal(textsIn(Array(1000).fill(long)).length, 20);
});
