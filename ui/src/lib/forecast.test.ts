import assert from "node:assert/strict";
import { test } from "node:test";
import { undoneOnFailure } from "./forecast";

const undoes = { execution_id: "o", change: "undoes", units: ["charge"], units_omitted: 0 };

test("a forecast names undone work, and its execution if that is another", () => {
  const changes = [undoes, { ...undoes, change: "repeats" }, { ...undoes, execution_id: "o.pay" }];
  assert.deepEqual(undoneOnFailure("o", changes), [
    "a new failure would undo `charge`",
    "a new failure would undo `charge` of o.pay",
  ]);
});

test("a forecast counts the units that it does not name", () => {
  const many = { ...undoes, units: [..."abcdefghijkl"], units_omitted: 5 };
  assert.match(undoneOnFailure("o", [many])[0], /`j` and 7 more$/);
  assert.match(undoneOnFailure("o", [{ ...undoes, units: [], units_omitted: 2 }])[0], /undo 2 units$/);
});
