import assert from "node:assert/strict";
import { test } from "node:test";
import type { HistoryEvent } from "../../../lib/schemas";
import { describeEvent } from "./events";

test("only an absent item ends the list", () => {
  const event = { seq: 9, timestamp_ms: 1, type: "ItemCorrected", step: "ship[2]" } as HistoryEvent;
  assert.equal(describeEvent({ ...event, item: null }), "new item");
  assert.equal(describeEvent(event), "the list now ends before this element");
});

test("an event names the attributes that it sets and clears", () => {
  const event = { seq: 9, timestamp_ms: 1, type: "StepSucceeded" } as HistoryEvent;
  assert.equal(describeEvent({ ...event, attributes: { a: "null", b: null, c: 0 } }), 'a = "null" · b cleared · c = 0');
  assert.equal(describeEvent({ ...event, attributes: null }), "");
});
