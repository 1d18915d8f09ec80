import assert from "node:assert/strict";
import { test } from "node:test";
import { possibleStatuses, readFilter, STATUSES, valueList } from "./filter";

test("a filter has no paging or display parameters", () => {
  const query = new URLSearchParams("status=failed&cursor=c&columns=a&oldest_first=true&workflow=&constructor=x");
  assert.deepEqual(readFilter(query), { status: "FAILED" });
});

test("an open item can occur with any status", () => {
  for (const problem of ["compensation_failed", "uncertain_effects", "late_success", "dropped_signal"]) {
    assert.deepEqual(possibleStatuses({ problem }), STATUSES);
  }
});

test("an empty attribute value still narrows the filter", () => {
  assert.deepEqual(readFilter(new URLSearchParams("attr.customer=")), { "attr.customer": "" });
});

test("lists of workflows and values stay whole", () => {
  const filter = { workflows: "a,b", "attr.who.in": valueList('Doe, J.\n\n "x"\nDoe, J.'), "attr.*": "7" };
  assert.deepEqual(JSON.parse(filter["attr.who.in"]), ["Doe, J.", ' "x"']);
  assert.deepEqual(readFilter(new URLSearchParams(filter)), filter);
});
