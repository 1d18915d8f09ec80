import assert from "node:assert/strict";
import { test } from "node:test";
import type { UnitSummary } from "../../../lib/schemas";
import { buildTree } from "./tree";

function outline(...rows: string[]): string[] {
  const units = rows.map((row) => ({ key: row.split("=")[0], label: row.split("=").at(1) }) as UnitSummary);
  return buildTree(units).map((entry) => {
    const { name, detail } = (entry.kind === "unit" && entry.title) || { name: entry.id };
    return " ".repeat(entry.depth) + name + (detail ? ` (${detail})` : "");
  });
}

test("steps follow their scope or iteration, although their times interleave", () => {
  const keys = ["a@1", "turn@1", "turn@1#3", "a@1.x@1", "turn@1#3.tool@kab=search", "a@1.x@2", "@1"];
  assert.deepEqual(outline("main", ...keys.map((key) => `main.${key}`)), [
    ...["main", " a", "  x", "  x (2)"],
    ...[" turn", "  turn 3", "   tool (search)", " (code)"],
  ]);
});

test("an agent's tools follow their turn, and compensations name what they undo", () => {
  const rows = ["main", "main.model@k1=turn 1", "main.tool_book@k2=turn 1, call 2", "main.model@k3=turn 2"];
  assert.deepEqual(outline(...rows, "compensate:main.tool_book@k2"), [
    ...["main", " turn 1 (model)", "  tool_book (call 2)", " turn 2 (model)"],
    "undo tool_book (turn 1, call 2)",
  ]);
});

test("a step whose scope is on another page names it, and the units of a document keep their keys", () => {
  assert.deepEqual(outline("main.turn@1#7.tool_book@k2=turn 9, call 1", "turn#2", "turn#2.ask"), [
    "tool_book (turn 9, call 1 in main.turn#7)",
    "turn#2",
    "turn#2.ask",
  ]);
});
