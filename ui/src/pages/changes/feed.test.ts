import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import type { ExecutionChange } from "../../lib/schemas";
import { advance, describeChange, MAX_ROWS } from "./feed";

/** Responds to each read with the page for its cursor. Any other cursor has expired. */
function serve(t: TestContext, pages: Record<string, object>) {
  t.mock.method(globalThis, "fetch", async (_: string, { body }: RequestInit) => {
    const page = pages[JSON.parse(body as string).cursor ?? "now"];
    return page ? Response.json(page) : Response.json({ error: { code: "CURSOR_EXPIRED" } }, { status: 410 });
  });
}

test("a feed keeps the newest changes, in order also within a millisecond", async (t) => {
  const many = Array.from({ length: 300 }, (_, time_ms) => ({ id: `old-${time_ms}`, time_ms }));
  const changes = [
    { id: "start", time_ms: 500 },
    { id: "end", time_ms: 500 },
    { id: "other", time_ms: 400 },
  ];
  serve(t, { now: { cursor: "a", changes: many }, a: { cursor: "b", changes } });
  const feed = await advance(await advance(undefined, {}), {});
  assert.deepEqual(
    feed.changes.slice(0, 4).map(({ id }) => id),
    ["end", "start", "other", "old-299"],
  );
  assert.deepEqual([feed.changes.length, feed.cursor, feed.hasGap], [MAX_ROWS, "b", undefined]);
});

test("after an expired cursor, a feed continues from now and remembers the gap", async (t) => {
  serve(t, { now: { cursor: "a" }, a: { cursor: "b" } });
  const feed = await advance(
    await advance({ cursor: "old", has_more: false, changes: [], unavailable_shards: [] }, {}),
    {},
  );
  assert.deepEqual([feed.cursor, feed.hasGap], ["b", true]);
});

test("a failed read does not warn of an unknown effect", async (t) => {
  t.mock.method(globalThis, "fetch", async () => new Response("", { status: 502 }));
  await assert.rejects(advance(undefined, {}), { message: /Check your connection/ });
});

test("each kind of change has a status, also an unknown kind", () => {
  for (const [change, status] of [
    [{ kind: "status", status: "FAILED" }, "FAILED"],
    [{ kind: "status", status: "FAILED", expected_failure: true }, "expected_failure"],
    [{ kind: "attention", status: "RUNNING", attention: true }, "suspended"],
    [{ kind: "open_items", open_items: 0 }, "settled"],
    [{ kind: "archived", status: "FAILED" }, "archived"],
  ] as const) {
    assert.equal(describeChange(change as unknown as ExecutionChange).status, status);
  }
});
