// The effect ledger and its open items. Each test has workflows and executions of its own.
import assert from "node:assert/strict";
import { after } from "node:test";
import type { GetEffectsResponse } from "../src/lib/schemas.ts";
import { takeTask } from "./fixture/activation.ts";
import { startShop } from "./fixture/shop.ts";
import { accessFlags, READER_TOKEN, signIn } from "./support/access.ts";
import type { Tab } from "./support/browser.ts";
import { eventually } from "./support/eventually.ts";

const { client, uiTest, stop } = await startShop(accessFlags("private", ["list", "read"], false));
after(stop);

const version = "1.0.0";
const tasks = { "payments.charge": { version }, "payments.refund": { version }, "carrier.book": { version } };
const deploy = (name: string, steps: object[], rest = {}) =>
  client.post("workflows", { name, version, tasks, steps, ...rest });
const charge = { id: "charge", task: "payments.charge", compensate: { task: "payments.refund" } };
const sleep = { id: "open", sleep: "1h" };

function effectsTest(name: string, body: (tab: Tab) => Promise<void>) {
  uiTest(name, (tab) => {
    tab.expectedFailures = /status of 401/;
    return body(tab);
  });
}

async function openItems(id: string) {
  const { ledgers } = await client.get<GetEffectsResponse>(`executions/${id}/effects`);
  return ledgers.flatMap((run) => run.open_items.map((item) => `${run.execution_id} ${item.id}`));
}

/** Starts an execution whose signal handler runs the task of the same name. */
async function startAccount(name: string) {
  const handlers = { event: { pay: [{ id: "transfer", task: name }] } };
  await deploy(name, [sleep], { tasks: { [name]: { version } }, signals: { pay: {} }, handlers });
  await client.start(name, name);
}

async function dropSignal(name: string) {
  const before = (await openItems(name)).length;
  await client.post(`executions/${name}/signals/pay`);
  await client.post("tasks/fail", { token: await takeTask(client, name), error_code: "DECLINED", retryable: false });
  await eventually("the item", async () => (await openItems(name)).length > before);
}

effectsTest("the headline leads to the open items of a parent and its child, which are settled", async (tab) => {
  const refund = { task: "payments.refund", input: { fault: "refund" } };
  const book = { id: "book", task: "carrier.book", after: ["charge"], input: { fault: "address" } };
  await deploy("shipment", [{ ...charge, compensate: refund }, book]);
  const ship = { id: "ship", after: ["charge"], workflow: { name: "shipment" } };
  await deploy("sale", [charge, ship], { workflows: { shipment: { version } } });
  await client.start("sale", "sale-1");
  await client.reaches("sale-1", "FAILED");
  await signIn(tab, "executions/sale-1");
  await tab.link(/^\d open items$/, tab.region("Explanation")).click();
  const child = tab.region("Open items of sale-1.ship");
  await tab.sees("The compensation of charge failed with REFUND_REJECTED", child);
  await tab.sees("Undone", tab.group("Effects of sale-1, run 1"));
  await tab.sees("Undo failed", tab.group("Effects of sale-1.ship, run 1"));
  await tab.audit();

  await tab.button(/^Settle….*failed_undo/, child).click();
  await tab.button("Settle", tab.dialog).click();
  await tab.dialog.getByLabel("Reason").and(tab.page.locator(":invalid")).fill("Refunded by hand, RF-1042");
  await tab.audit();
  await tab.confirm("Settle");
  await tab.sees("Refunded by hand, RF-1042", tab.group("Closed items of sale-1.ship, run 1"));
  const left = await openItems("sale-1");
  assert.ok(left.includes("sale-1 1/failure") && !left.includes("sale-1.ship 1/failed_undo:charge"), left.join());
  await tab.link("sale-1.ship, run 1").click();
  await tab.shows("sale-1.ship");
  await tab.sees("Undo failed");
});

effectsTest("settling all items leaves one that arose after the dialog opened", async (tab) => {
  await startAccount("wallet");
  for (let n = 0; n < 2; n++) await dropSignal("wallet");
  await signIn(tab, "executions/wallet?tab=effects");
  await tab.button("Settle all 2…").click();
  await dropSignal("wallet");
  await tab.sees("3 open items");
  await tab.dialog.getByLabel("Reason").fill("Paid by phone");
  await tab.confirm("Settle");
  await tab.sees("1 open item");
  assert.equal((await openItems("wallet")).length, 1);
});

effectsTest("a dropped signal is a problem but not stuck, and is delivered again", async (tab) => {
  await startAccount("account");
  await signIn(tab, "executions/account?tab=effects");
  await tab.sees("No effects");
  await dropSignal("account");
  await tab.open("?workflow=account");
  await tab.sees("Nothing is stuck, but there are open items");
  await tab.link("account", tab.region("Dropped signal")).first().click();
  await tab.sees("Dropped", tab.group("Signals of account, run 1"));
  await tab.button(/^Deliver again…/).click();
  await tab.audit();
  await tab.confirm("Deliver again");
  await client.post("tasks/complete", { token: await takeTask(client, "account") });
  await tab.sees("Redelivered");
  await tab.sees("Handled");
  await tab.lacks("open item");
});

effectsTest("a reader without payloads sees the items, but no reason and no action", async (tab) => {
  await startAccount("private");
  await dropSignal("private");
  await client.post("executions/private/settle", { reason: "Paid by Ada" });
  await dropSignal("private");
  await signIn(tab, "executions/private?tab=effects", READER_TOKEN);
  await tab.sees("Dropped signal", tab.region("Open items"));
  await tab.sees("(hidden)", tab.group("Closed items of private, run 1"));
  await tab.sees("Refused", tab.group("Effects of private, run 1"));
  assert.equal(await tab.button(/^(Settle|Deliver)/).count(), 0);
  await tab.audit();
});

effectsTest("the tab says what the node has left out", async (tab) => {
  await deploy("big", [sleep]);
  await client.start("big", "big");
  const json = await client.get<GetEffectsResponse>("executions/big/effects");
  Object.assign(json, { truncated: true, unavailable_execution_ids: ["big.part"] });
  Object.assign(json.ledgers[0], { effects_omitted: 1200, signals_omitted: 1, items_omitted: 2 });
  await tab.page.route(/big\/effects/, (route) => route.fulfill({ json }));
  await signIn(tab, "executions/big?tab=effects");
  for (const text of ["Older runs", "1,200 more effects", "1 more signal", "2 more items"]) await tab.sees(text);
  await tab.link("big.part").waitFor();
});

effectsTest("the preview of a rerun says what a new failure would undo", async (tab) => {
  await deploy("trip", [charge, { id: "book", task: "carrier.book", after: ["charge"] }]);
  await client.start("trip", "trip");
  await client.reaches("trip", "COMPLETED");
  await signIn(tab, "executions/trip?unit=book");
  await tab.button("Rerun from here").click();
  await tab.sees("a new failure would undo charge", tab.region("Preview"));
});

effectsTest("the history shows corrected and removed items of a list", async (tab) => {
  const each = { each: "input.parcels", as: "parcel" };
  const book = { id: "book", for: each, task: "carrier.book", input: "${parcel}", on_failure: "suspend" };
  await deploy("round", [book]);
  await client.start("round", "round", { parcels: [{ fault: "address" }, { fault: "address" }] });
  for (const unit of ["book[0]", "book[1]"]) await client.reaches("round", "SUSPENDED", unit);
  await client.post("executions/round/redrive", { input: { parcels: [{ zip: "new" }] } });
  await signIn(tab, "executions/round?tab=history");
  await tab.sees("new item", tab.page.getByRole("row", { name: "book[0]" }));
  await tab.sees("the list now ends before this element", tab.page.getByRole("row", { name: "book[1]" }));
});
