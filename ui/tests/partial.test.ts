// Reports that omit shards. The responses are those of a healthy node, with the fields of an outage added.
import assert from "node:assert/strict";
import { after } from "node:test";
import { openInvoice } from "./fixture/seed.ts";
import { startShop } from "./fixture/shop.ts";
import type { Tab } from "./support/browser.ts";

const { client, uiTest, stop } = await startShop();
await openInvoice(client, "invoice-1");
after(stop);

/** Adds fields to the response of each request that asks for a partial report. */
function addToReports(tab: Tab, fields: object) {
  return tab.page.route(/partial=true/, async (route) => {
    const json = await client.get<object>(route.request().url().split("/v1/")[1]);
    await route.fulfill({ json: { ...json, ...fields } });
  });
}

uiTest("each report names an unavailable shard, and no count reads as complete", async (tab) => {
  await addToReports(tab, { unavailable_shards: [1] });
  for (const [route, text] of Object.entries({
    "": "Unknown",
    executions: "1+ executions",
    "executions?status=failed": "No matches on the available shards",
    workflows: "0+",
    "workflows/invoice": "1+ running",
    queues: "Tasks that wait there",
    batches: "No batches on the available shards",
  })) {
    await tab.open(route);
    await tab.sees(text, tab.main);
    await tab.sees("Shard 1 is unavailable, so this report is incomplete");
    await tab.audit();
    assert.equal(await tab.page.getByText("Nothing needs an operator").count(), 0);
  }
});

uiTest("the overview does not say that all is well while shards are read-only", async (tab) => {
  await tab.open("");
  await tab.sees("Nothing needs an operator");
  await addToReports(tab, { read_only_shards: [0, 1] });
  await tab.sees("Shards 0, 1 are read-only");
  await tab.lacks("Nothing needs an operator");
});
