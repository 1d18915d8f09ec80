import assert from "node:assert/strict";
import { test } from "node:test";
import { searchFilter } from "./load";

test("a search lists attribute matches only if no id has the prefix, and the node knows the filter", async (t) => {
  const some = () => Response.json({ executions: [{}] });
  const none = () => Response.json({});
  const refusal = () => Response.json({ error: { code: "INVALID_REQUEST" } }, { status: 400 });
  for (const [ids, attributes, name] of [
    [none, some, "attr.*"],
    [some, some, "id_prefix"],
    [none, none, "id_prefix"],
    [none, refusal, "id_prefix"],
  ] as const) {
    const { mock } = t.mock.method(globalThis, "fetch", async (url: string) =>
      url.includes("id_prefix") ? ids() : attributes(),
    );
    assert.deepEqual(await searchFilter("a b"), { [name]: "a b" });
    mock.restore();
  }
});
