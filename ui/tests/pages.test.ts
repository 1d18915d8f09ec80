// What each page shows. These tests change no data.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { BIG_INTEGER, MARKUP, seedOperations, seedShop } from "./fixture/seed.ts";
import { startShop } from "./fixture/shop.ts";
import { MAX_BUNDLE_BYTES, measureBundle } from "./support/bundle.ts";
import { eventually } from "./support/eventually.ts";

const { node, client, uiTest, stop } = await startShop({ "ui-logs-url": "https://logs.test/?id={execution_id}" });
await seedShop(client);
const batch = await seedOperations(client);
after(stop);

/** Routes, each with texts that it must show. */
const PAGES: Record<string, Record<string, (string | RegExp)[]>> = {
  "the overview": { "": ["11 executions are stuck", "LIMIT_EXCEEDED in payout", "RATE_LIMITED", "tax.file@1.0.0"] },
  "the executions": {
    "executions?problem=stuck": ["11 executions", "payout-3", "child of settlement-1", "crm-sync-2", "tax-report-1"],
  },
  "why an execution waits": {
    "executions/payout-1?unit=transfer": [
      "LIMIT_EXCEEDED",
      "limit_cents",
      `orbit --address ${node.url} redrive payout-1 --step transfer`,
    ],
    "executions/crm-sync-1?unit=upsert": ["RATE_LIMITED", "Next attempt"],
    "executions/tax-report-1": [/no worker/i, "Check workers"],
    "executions/trial-1?unit=week": ["Wakes at"],
    "executions/export-1?unit=export": ["shop-worker-1", "Heartbeat details"],
  },
  "how an execution ended": {
    "executions/order-retried?unit=charge": ["GATEWAY_TIMEOUT", "Attempt 3"],
    "executions/order-refund-failed?tab=history": ["REFUND_REJECTED", "StepScheduled"],
    "executions/order-unknown": ["Outcome unknown"],
    "executions/archive-integer?tab=payloads": [BIG_INTEGER],
    "executions/subscription-1?run=1&tab=runs": ["This is run 1 of 2", "Run 2"],
  },
  "the workflows": {
    workflows: ["Pays a merchant", "<img src=x onerror=alert(1)>"],
    "workflows/payout?step=transfer": ["6 of 6 stuck", "on_failure"],
    "workflows/order?tab=source": ["name: order"],
    "workflows/restock?tab=versions": ["Definition hash"],
  },
  "the queues and workers": { queues: ["1 queue without a worker", "tax.file", "shop-worker-1"] },
  "the schedules": {
    schedules: ["hourly-sync", "Europe/Berlin"],
    "schedules/nightly-restock": ["Next times", "02:00"],
  },
  "the batches": { batches: [/Redrive\s+4 executions/], [`batches/${batch}`]: ["NOT_REDRIVABLE", "order-compensated"] },
  "the cluster and its backups": { cluster: ["Shard 1", "Rebalancing", "Verify"] },
  "an unknown address": { "no/such/page": ["There is no page at this address"] },
};

for (const [subject, routes] of Object.entries(PAGES)) {
  uiTest(`shows ${subject}, accessibly in light and dark`, async (tab) => {
    for (const [route, texts] of Object.entries(routes)) {
      await tab.open(route);
      for (const text of texts) await tab.sees(text, tab.main);
      await tab.audit();
    }
  });
}

uiTest("filters, columns and the page number survive a reload", async (tab) => {
  await tab.open("executions?workflow=order");
  await tab.page.getByLabel("Status", { exact: true }).selectOption("COMPLETED");
  await tab.sees("61 executions");
  await tab.loaded();
  await tab.button("Columns").click();
  await tab.group("Attribute columns").getByLabel("customer").click();
  await tab.sees("alder-books");
  await tab.button("Next").click();
  await tab.page.waitForURL(/cursor=/);
  await tab.page.reload();
  await tab.page.getByRole("columnheader", { name: "customer" }).waitFor();
  assert.equal(await tab.link(/^order-/).count(), 11);
});

uiTest("one click leads to the deepest failed or stuck child", async (tab) => {
  for (const [id, child, code] of [
    ["reorder-1", "reorder-1.buy.place", "ADDRESS_UNKNOWN"],
    ["settlement-1", "settlement-1.pay", "LIMIT_EXCEEDED"],
  ]) {
    await tab.open(`executions/${id}`);
    await tab.link("Go to root cause").click();
    await tab.shows(child);
    await tab.sees(code, tab.region("Unit details"));
  }
  assert.equal(await tab.link("Open logs").getAttribute("href"), "https://logs.test/?id=settlement-1.pay");
});

uiTest("the parent of a stuck child does not look healthy", async (tab) => {
  await tab.open("?workflow=settlement");
  await tab.sees("A stuck child execution is counted");
  await tab.audit();
  await tab.link("settlement-1", tab.region("Latest executions")).click();
  await tab.region("Explanation").and(tab.page.locator("[data-tone=warning]")).waitFor();
  await tab.sees("Running", tab.page.getByRole("list", { name: "Steps and units" }));
});

uiTest("compensations are in their real order, and the timeline and the graph select in each other", async (tab) => {
  await tab.open("executions/order-compensated");
  await tab.button("compensate:charge").click();
  const rows = await tab.button(/^compensate:/).allInnerTexts();
  assert.deepEqual(rows, ["charge", "reserve"]);
  await tab.link("charge", tab.region("Unit details")).waitFor();
  await tab.page.locator("[data-step=charge][aria-pressed=true]").waitFor();
  await tab.audit();
  await tab.page.locator("[data-step=ship]").click();
  await tab.button("ship").and(tab.page.locator("[aria-current=true]")).waitFor();
});

uiTest("a wait shows the signals that did not match, and expressions help to find out why", async (tab) => {
  tab.expectedFailures = /status of 4.*evaluate/;
  await tab.open("executions/invoice-unmatched?unit=payment&tab=queries");
  await tab.region("Unit details").getByText("paid (event").click();
  await tab.sees('"number": 2014');
  await tab.button("Run reference").click();
  await tab.sees("INV-2041", tab.group("result"));
  await tab.page.getByLabel("Expression").fill("input.number + 1");
  await tab.button("Evaluate").click();
  await tab.sees("2042", tab.group("result"));
  await tab.page.getByLabel("Expression").fill("input.number +");
  await tab.button("Evaluate").click();
  await tab.page.getByRole("alert").waitFor();
  await tab.audit();
});

uiTest("a running task shows its heartbeat details", async (tab) => {
  const unit = () => client.get<{ heartbeat_details?: unknown }>("executions/export-1/unit?key=export");
  await eventually("the heartbeat to be stored", async () => (await unit()).heartbeat_details);
  await tab.open("executions/export-1?unit=export");
  await tab.sees('"rows_exported": 184000');
});

uiTest("markup and scripts in payloads, errors and attributes stay text", async (tab) => {
  for (const [route, place] of [
    ["?workflow=review", tab.region("Failed")],
    ["executions?workflow=review&columns=title", tab.group("Executions")],
    ["executions/review-markup?unit=moderate", tab.group("error_details")],
    ["executions/review-markup?tab=payloads", tab.group("error")],
    ["executions/review-markup?tab=history", tab.page.getByRole("table", { name: "Events" })],
  ] as const) {
    await tab.open(route);
    await tab.sees(MARKUP, place);
    assert.equal(await tab.main.locator("img, script, [href^=javascript]").count(), 0);
  }
});

uiTest("the theme follows the system, and the chosen theme and time zone are kept", async (tab) => {
  const colour = () => tab.main.evaluate((main) => getComputedStyle(main).color);
  await tab.open("executions/order-1001");
  await tab.sees(/\+0?9/, tab.main);
  const light = await colour();
  await tab.page.emulateMedia({ colorScheme: "dark" });
  await eventually("dark colours", async () => (await colour()) !== light);
  await tab.page.getByLabel("Theme").selectOption("light");
  await tab.page.getByLabel("Times", { exact: true }).selectOption("utc");
  await tab.page.reload();
  await tab.sees(/\d UTC\s*$/, tab.main);
  assert.equal(await colour(), light);
});

test("the page has a strict CSP, and the whole bundle is under 300 KB gzipped", async () => {
  const policy = (await fetch(`${node.url}/ui/`, { method: "HEAD" })).headers.get("content-security-policy") ?? "";
  assert.match(policy, /default-src 'none'/);
  assert.doesNotMatch(policy, /unsafe/);
  const { bytes, urls } = await measureBundle(node.url);
  assert.match([...urls].join(), /\/layout-/, "the graph layout, which loads last, is counted");
  assert.ok(bytes < MAX_BUNDLE_BYTES, `${bytes} bytes`);
});
