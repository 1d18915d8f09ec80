import assert from "node:assert/strict";
import { test } from "node:test";
import { exportHistory } from "./export";

async function join(pages: string[]): Promise<string> {
  const readPage = async (from: number) => pages[from - 1];
  const readDefinition = async (version: string) => `"${version}"`;
  return new Blob(await exportHistory({ id: "a", run: 2, version: "3.0.0", readDefinition, readPage })).text();
}

test("events keep their text", async () => {
  const event = '{"2":9007199254740993,"1":1.0}';
  assert.equal(
    await join([`{"events":[${event}]}`]),
    `{"execution_id":"a","run":2,"events":[${event}],"definition":"3.0.0"}\n`,
  );
});

test("a migrated history has the definition that it began on, then the later ones", async () => {
  const annotations = [
    { type: "migration", seq: 0, from_version: "1.0.0", version: "2.0.0" },
    { type: "migration", seq: 4, from_version: "2.0.0", version: "3.0.0" },
  ];
  const file = JSON.parse(await join([JSON.stringify({ events: [], annotations })]));
  assert.deepEqual([file.definition, file.definitions, file.annotations], ["2.0.0", ["3.0.0"], annotations]);
});

test("a truncated page is an error", () => assert.rejects(join(['{"events":[{"a":"]']), /incomplete/));

test("any pages join to the list of their events", async () => {
  let seed = 5;
  const random = (limit: number) => (seed = (seed * 48271) % 2147483647) % limit;
  const some = <T>(make: () => T) => Array.from({ length: random(5) }, make);
  const text = () => some(() => ["[", "]", '"', "\\", '"events":[', "é"][random(6)]).join("");
  for (let round = 0; round < 300; round++) {
    const lists = [...some(() => some(() => ({ events: some(text), next: 1 }))), []];
    const pages = lists.map((events, index) =>
      JSON.stringify({ before: text(), events, after: text(), next: lists[index + 1] && index + 2 }, null, random(2)),
    );
    assert.deepEqual(JSON.parse(await join(pages)).events, lists.flat());
  }
});
