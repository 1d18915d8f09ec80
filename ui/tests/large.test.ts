// Large executions. Each audit also checks the number of DOM elements.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after } from "node:test";
import { LARGE_PAYLOAD, seedLarge } from "./fixture/seed.ts";
import { startShop } from "./fixture/shop.ts";
import { BOUNCES } from "./fixture/worker.ts";

const { client, uiTest, stop } = await startShop();
await seedLarge(client);
after(stop);

uiTest("a fan-out of 10,000 is one row, which opens with its suspended units first", async (tab) => {
  await tab.open("executions/newsletter-1");
  await tab.page.getByRole("img", { name: "9,997 succeeded" }).waitFor();
  const list = tab.page.getByRole("list", { name: "Steps and units" });
  assert.equal(await list.getByRole("listitem").count(), 2);
  await tab.button("Units of send").click();
  await tab.button("send[0]").waitFor();
  const first = (await tab.button(/^send\[/, list).allInnerTexts()).slice(0, BOUNCES.length);
  assert.deepEqual(
    first,
    BOUNCES.map((n) => `send[${n}]`),
  );
  // The bar of a suspended unit needs four events. A higher limit would make the node scan the rest of the run.
  await list
    .getByTitle("Attempt 1 · Failed · MAILBOX_FULL")
    .nth(BOUNCES.length - 1)
    .waitFor({ state: "attached" });
  const reads = tab.requests.map((url) => new URL(url).searchParams).filter((query) => query.get("unit") === first[0]);
  assert.deepEqual(new Set(reads.map((query) => query.get("limit"))), new Set(["4"]));
  await list.evaluate((element) => element.scrollIntoView({ block: "end" }));
  await tab.button("send[9999]").click();
  await tab.sees('"subscriber": 9999');
  await tab.audit();
  await tab.page.getByLabel("Find units by key").fill("send[5000]");
  await tab.button("send[5000]").waitFor();
});

uiTest("a history of 100,000 events loads one page at a time, without payloads", async (tab) => {
  await tab.open("executions/repricing-1");
  await tab.sees("approved", tab.region("Explanation"));
  await tab.audit();
  await tab.page.getByRole("tab", { name: "History" }).click();
  await tab.button("Last").click();
  await tab.page.getByRole("cell", { name: /^100,?000$/ }).waitFor();
  await tab.audit();
  const pages = new Set(tab.requests.filter((url) => url.includes("/history")));
  assert.ok(pages.size <= 3, [...pages].join("\n"));
  for (const url of pages) assert.match(url, /omit_payloads=true/);
});

uiTest("a 2 MiB payload is shown in part and downloaded whole", async (tab) => {
  await tab.open("executions/archive-large?tab=payloads");
  await tab.sees(LARGE_PAYLOAD.lines[0], tab.group("output"));
  await tab.sees(/First [\d,]+ characters of/);
  await tab.audit();
  assert.deepEqual(JSON.parse(readFileSync(await tab.download("Download output"), "utf8")), LARGE_PAYLOAD);
});

uiTest("the last of 1,000 steps can be reached in the graph and in the timeline", async (tab) => {
  await tab.open("workflows/migration");
  await tab.page.locator("[data-step][tabindex='0']").press("End");
  await tab.page.locator("[data-step=table_999]").waitFor();
  await tab.audit();
  await tab.open("executions/migration-1?unit=table_999");
  await tab.button("table_999").waitFor();
  await tab.sees("999", tab.group("output"));
  await tab.audit();
});
