// Mutable attributes, expected failures, filters with several values, and the change feed.
import assert from "node:assert/strict";
import { after } from "node:test";
import { Activation } from "./fixture/activation.ts";
import { MARKUP } from "./fixture/seed.ts";
import { startShop } from "./fixture/shop.ts";
import { accessFlags, READER_TOKEN, signIn } from "./support/access.ts";
import type { Tab } from "./support/browser.ts";

const { client, uiTest, stop } = await startShop(accessFlags("claim", ["list", "read", "delete"]));
after(stop);

const version = "1.0.0";
const attributes = {
  owner: { type: "string", value: "input.owner" },
  stage: { type: "string", mutable: true },
  assignee: { type: "string", mutable: true },
};
for (const name of ["claim", "leave", "loan"]) {
  await client.post("workflows", {
    name,
    version,
    attributes,
    signals: { decision: {} },
    steps: [
      { id: "assign", set_attributes: { stage: "review", assignee: "${input.owner}" } },
      { id: "decide", after: ["assign"], await: { signal: "decision" } },
      { id: "close", after: ["decide"], set_attributes: { stage: "closed", assignee: null } },
    ],
  });
}
await client.post("workflows", {
  name: "card",
  version,
  expected_failures: ["CARD_DECLINED"],
  steps: [
    { id: "decline", when: "input.declined", fail: { code: "CARD_DECLINED", message: "No funds" } },
    { id: "crash", when: "!input.declined", fail: { code: "BROKEN", message: "A bug" } },
  ],
});

async function charge(id: string, declined: boolean) {
  await client.start("card", id, { declined });
  await client.reaches(id, "FAILED");
}

async function decide(id: string) {
  await client.post(`executions/${id}/signals/decision`);
  await client.reaches(id, "COMPLETED");
}

function open(tab: Tab, route: string, token?: string) {
  tab.expectedFailures = /status of 401|status of 40[04].*\/runs/;
  return signIn(tab, route, token);
}

uiTest("expected failures are counted apart on the overview, the execution's page and the chart", async (tab) => {
  for (const id of ["card-1", "card-2"]) await charge(id, true);
  await open(tab, "");
  await tab.sees("Nothing needs an operator");
  const tiles = tab.main.locator("a.card");
  assert.equal(await tiles.or(tab.main.locator("[data-tone=danger]")).count(), 0);
  await tab.audit();

  await charge("card-3", false);
  await tab.page.reload();
  await tab.sees("BROKEN in card", tab.region("Failed"));
  assert.match((await tiles.allInnerTexts()).join(), /^Failed\s+1$/);
  await tab.link("2 CARD_DECLINED in card", tab.region("Expected failures")).click();
  await tab.shows("Executions");
  await tab.sees("2 executions");
  await tab.link("card-1").click();
  await tab.sees("Expected failure");
  await tab.region("Explanation").and(tab.page.locator("[data-tone=neutral]")).waitFor();
  await tab.audit();
  await tab.open("executions/card-3");
  await tab.page.locator("[data-step=crash]").waitFor();
  assert.equal(await tab.region("Explanation").getAttribute("data-tone"), "danger");

  await tab.open("workflows/card?tab=activity&period=month");
  for (const text of ["Executions: 1", "Expected: 2"]) await tab.sees(text, tab.region("Failures"));
  await tab.page.getByLabel("By error code").check();
  for (const text of ["BROKEN: 1", "CARD_DECLINED: 2"]) await tab.sees(text, tab.region("Failures"));
  await tab.audit();
});

uiTest("attributes change on an open page, and their steps show the values as text", async (tab) => {
  await client.start("claim", "claim-markup", { owner: MARKUP });
  const stage = tab.main.locator("dt:text-is('stage (mutable)') + dd");
  await open(tab, "executions/claim-markup?unit=assign");
  await tab.sees("review", stage);
  await tab.sees("set assignee, stage", tab.page.locator("[data-step=assign]"));
  await tab.sees(`assignee = ${JSON.stringify(MARKUP)}`, tab.region("Unit details"));
  await tab.audit();
  await decide("claim-markup");
  await tab.sees("closed", stage);
  await tab.lacks("assignee (mutable)");
  await tab.open("executions/claim-markup?tab=history");
  await tab.sees('assignee cleared · stage = "closed"');
  assert.equal(await tab.main.locator("img, script").count(), 0);
  await tab.open("workflows/claim");
  await tab.sees("string, mutable", tab.region("Attributes"));
});

uiTest("a function's step shows the attributes that it has set", async (tab) => {
  const steps = [{ id: "main", function: "triage" }];
  await client.post("workflows", { name: "triage", version, attributes, functions: { triage: { version } }, steps });
  await client.start("triage", "triage-1", { owner: "eve" });
  const code = await Activation.take(client, "triage");
  await code.update({
    action: "add",
    step: "main.stage@1",
    spec: { kind: "attributes" },
    payload: { stage: "sorted" },
  });
  await open(tab, "executions/triage-1?unit=main.stage@1");
  await tab.sees('stage = "sorted"', tab.region("Unit details"));
  await tab.audit();
});

uiTest("the search box finds an attribute's value, and prefers ids", async (tab) => {
  await client.start("claim", "found-1", { owner: "Ada & Co" });
  await client.start("leave", "away-1", { owner: "found" });
  await open(tab, "");
  const box = tab.page.getByRole("searchbox");
  for (const [text, filter] of [
    ["Ada & Co", "Any attribute: Ada & Co"],
    ["found", "Id prefix: found"],
  ]) {
    await box.fill(text);
    await box.press("Enter");
    await tab.sees(filter);
    await tab.link("found-1").waitFor();
  }
  await tab.button("Show executions with this attribute value").click();
  await tab.link("away-1").waitFor();
});

uiTest("a list takes several workflows and values, and a batch keeps that filter", async (tab) => {
  const started = { "claim-a": "Doe, J.", "leave-a": "Roe", "claim-b": "Doe", "loan-a": "Roe" };
  for (const [id, owner] of Object.entries(started)) await client.start(id.split("-")[0], id, { owner });
  await open(tab, "executions?workflow=loan");
  await tab.button("More filters").click();
  await tab.page.getByLabel("Filter by").selectOption("Workflows");
  await tab.page.getByRole("listbox").selectOption(["claim", "leave"]);
  await tab.audit();
  await tab.button("Add filter").click();
  await tab.page.getByLabel("Filter by").selectOption("Attribute");
  await tab.page.getByLabel("Name").fill("assignee");
  await tab.page.getByLabel("Comparison").selectOption("one of");
  await tab.page.getByLabel("Values, one per line").fill("Doe, J.\nRoe");
  await tab.button("Add filter").click();
  await tab.sees(/^\s*2 executions/);

  await tab.button("Migrate…").click();
  const workflow = tab.dialog.getByLabel("Workflow");
  await workflow.selectOption("leave");
  assert.deepEqual(await workflow.locator("option:enabled").allInnerTexts(), ["claim", "leave"]);
  await tab.sees("Dry run: 1 execution");
  await tab.page.keyboard.press("Escape");

  await tab.button("Pause…").click();
  await tab.sees("claim-a", tab.dialog);
  await tab.dialog.getByLabel("Reason").fill("On holiday");
  const request = tab.page.waitForRequest((request) => request.postData()?.includes("On holiday") ?? false);
  await tab.confirm("Pause 2 executions");
  assert.deepEqual((await request).postDataJSON().filter, {
    workflows: "claim,leave",
    "attr.assignee.in": '["Doe, J.","Roe"]',
  });
  for (const id of ["claim-a", "leave-a"]) await client.reaches(id, "PAUSED");
});

for (const [caller, token] of [
  ["admin", undefined],
  ["scoped", READER_TOKEN],
]) {
  uiTest(`a deletion by a mutable attribute warns the ${caller} caller`, async (tab) => {
    await client.start("claim", `closed-${caller}`, { owner: "bob" });
    await decide(`closed-${caller}`);
    await open(tab, "executions?attr.stage=closed", token);
    for (const select of [false, true]) {
      if (select) await tab.page.getByLabel(`Select closed-${caller}`).check();
      await tab.button("Delete…").click();
      await tab.sees(/mutable/, tab.dialog);
      if (!select) await tab.audit();
      await tab.page.keyboard.press("Escape");
    }
  });
}

uiTest("changes appear live, filtered, and only the latest 100 stay", async (tab) => {
  await open(tab, "");
  await tab.link("Changes").click();
  await tab.sees("No changes yet");
  await charge("card-live", true);
  await tab.sees("Expected failure", tab.group("Changes"));
  await tab.audit();

  await tab.page.getByLabel("Workflow").selectOption("loan");
  await tab.sees("No changes yet");
  await tab.button("Pause updates").click();
  for (let n = 1; n <= 105; n++) await client.start("loan", `loan-${n}`, { owner: "bank" });
  await charge("card-unseen", true);
  await tab.button("Resume updates").click();
  await tab.link("loan-105").waitFor();
  assert.equal(await tab.link(/^loan-/).count(), 100);
  assert.equal(await tab.link(/^card-/).count(), 0);
  await tab.audit();

  await tab.page.getByLabel("Status").selectOption("COMPLETED");
  await tab.sees("No changes yet");
  await client.start("loan", "loan-open", { owner: "bank" });
  await decide("loan-1");
  await tab.link("loan-1").waitFor();
  assert.equal(await tab.link(/^loan-/).count(), 1);
});

uiTest("a node without the feed has no page of changes", async (tab) => {
  const caller = await client.get<{ operations: string[] }>("caller");
  const operations = caller.operations.filter((name) => name !== "readChanges");
  await tab.page.route(/v1\/caller/, (route) =>
    route.request().headers().authorization ? route.fulfill({ json: { ...caller, operations } }) : route.continue(),
  );
  await open(tab, "changes");
  await tab.shows("Page unavailable");
  assert.equal(await tab.link("Changes").count(), 0);
});
