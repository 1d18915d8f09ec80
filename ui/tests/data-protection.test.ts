// Hidden payloads, deletion, erasure and usage.
import { after } from "node:test";
import { suspendedPayout } from "./fixture/seed.ts";
import { startShop } from "./fixture/shop.ts";
import { accessFlags, READER_TOKEN, signIn } from "./support/access.ts";

const { client, uiTest, stop } = await startShop(accessFlags("payout", ["list", "read", "redrive"], false));
await suspendedPayout(client, "payout-1");
after(stop);

uiTest("support sees the cause but no payload, and redrives", async (tab) => {
  tab.expectedFailures = /status of 401/;
  await signIn(tab, "executions/payout-1?tab=payloads", READER_TOKEN);
  await tab.sees("after the error LIMIT_EXCEEDED");
  await tab.sees("Hidden: you may not see payloads.");
  await tab.open("executions/payout-1?tab=history");
  await tab.sees("LIMIT_EXCEEDED: (hidden)");
  await tab.open("executions/payout-1?unit=transfer");
  await tab.sees("Hidden: you may not see payloads.");
  await tab.audit();
  await tab.button("Redrive").first().click();
  await tab.page.getByRole("dialog").locator("[type=submit]").click();
  await tab.page.getByRole("dialog").waitFor({ state: "detached" });
});

uiTest("an admin measures usage, deletes signals and erases", async (tab) => {
  tab.expectedFailures = /status of 401|status of 40[04].*(backups|restore)/;
  await signIn(tab, "workflows");
  await tab.button("Measure").click();
  await tab.page.getByRole("table", { name: "Usage by workflow" }).getByText("payout").waitFor();
  await tab.audit();
  await tab.open("workflows/payout?tab=signals&key=k");
  await tab.button("Delete undelivered").click();
  await tab.button("Delete").click();
  await tab.sees("Deleted 0 signals.");
  await tab.open("cluster");
  await tab.sees("Never erased");
  await tab.button("Erase deleted data").click();
  await tab.button("Erase").click();
  await tab.page.getByRole("table", { name: "Last erasures" }).getByText("Done").waitFor();
  await tab.audit();
});
