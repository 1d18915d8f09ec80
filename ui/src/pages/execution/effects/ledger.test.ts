import assert from "node:assert/strict";
import { test } from "node:test";
import type { LedgerEffect, LedgerItem, RunLedger } from "../../../lib/schemas";
import { countOpenItems, openItems, receiverIds, runLink, runsWithRecords } from "./ledger";

function ledger(execution_id: string, run: number, status: string, items: string[], fields = {}): RunLedger {
  const empty = { effects: [], signals: [], closed_items: [] };
  const omitted = { effects_omitted: 0, signals_omitted: 0, items_omitted: 0 };
  const open_items = items.map((id) => ({ id }) as LedgerItem);
  return { execution_id, run, status, workflow: "order", open_items, ...empty, ...omitted, ...fields };
}

const LEDGERS = [
  ledger("o", 1, "CONTINUED", ["1/doubt:a"], { effects_omitted: 3 }),
  ledger("o", 2, "RUNNING", ["2/doubt:a"]),
  ledger("o.pay", 1, "FAILED", ["1/failure"]),
  ledger("o.ship", 1, "COMPLETED", [], { signals: [{}] }),
];

test("open items are grouped by execution, whose latest run decides if it is unfinished", () => {
  const groups = openItems(LEDGERS).map(({ id, isUnfinished, rows }) => [id, isUnfinished, rows.map((r) => r.item.id)]);
  assert.deepEqual(groups, [
    ["o", true, ["2/doubt:a", "1/doubt:a"]],
    ["o.pay", false, ["1/failure"]],
  ]);
  assert.deepEqual(countOpenItems("o", LEDGERS), { own: 2, children: 1 });
});

test("a run is listed if it has rows, even omitted ones, and only an earlier run's link has its number", () => {
  assert.deepEqual(
    runsWithRecords(LEDGERS).map((run) => runLink(run)),
    ["#/executions/o?run=1&tab=effects", "#/executions/o.ship?tab=effects"],
  );
});

test("a hidden receiver is no execution id", () => {
  assert.deepEqual(receiverIds({ execution_ids: ["(hidden)"] } as LedgerEffect), []);
});

test("an expected failure needs no operator, unlike the other items that it leaves", () => {
  const ledgers = [ledger("o", 1, "FAILED", [], { open_items: [{ kind: "failure" }, { kind: "doubt" }] })];
  assert.deepEqual(countOpenItems("o", ledgers, true), { own: 1, children: 0 });
  assert.deepEqual(countOpenItems("o", ledgers), { own: 2, children: 0 });
});
