// Filters, bulk recovery, charts and pinned children.
import assert from "node:assert/strict";
import { after, afterEach } from "node:test";
import type { Route } from "playwright-core";
import { startShop } from "./fixture/shop.ts";
import { fill, type Tab } from "./support/browser.ts";
import { eventually } from "./support/eventually.ts";

const { client, worker, uiTest, stop } = await startShop();
after(stop);
afterEach(() => void (worker.repaired = false));

const version = "1.0.0";
const tasks = {
  "payments.charge": { version },
  "payments.refund": { version },
  "carrier.book": { version },
  "crm.upsert": { version },
};
const deploy = (name: string, steps: object[], rest = {}) =>
  client.post("workflows", { name, version, tasks, steps, ...rest });
const book = { id: "book", task: "carrier.book", input: { fault: "address" } };

uiTest("a count on the graph opens its list, which comparisons narrow for a bulk action", async (tab) => {
  const attributes = {
    amount: { type: "integer", value: "input.amount" },
    name: { type: "string", value: "input.name" },
  };
  const review = { id: "review", when: "input.amount < 1000", sleep: "1h" };
  await deploy("quote", [review, { id: "send", after: ["review"], sleep: "1h" }], { attributes });
  for (const [name, amount] of Object.entries({ Smith: 90, Smythe: 200, Jones: 300, Small: 5000 })) {
    await client.start("quote", name, { name, amount });
  }
  await tab.open("workflows/quote?step=send");
  await tab.link("Show 1 execution at this step").waitFor();
  await tab.audit();
  await tab.link("3 running").click();
  await tab.sees("At step: review");
  await tab.button("More filters").click();
  await tab.page.getByLabel("Filter by").selectOption("Attribute");
  for (const [Name, comparison, Value] of [
    ["amount", "over", "100"],
    ["name", "starts with", "Sm"],
  ]) {
    await fill(tab.main, { Name, Value });
    await tab.page.getByLabel("Comparison").selectOption(comparison);
    await tab.button("Add filter").click();
    await tab.sees(`Attribute ${Name}: ${comparison} ${Value}`);
  }
  await tab.lacks("Jones");
  await tab.audit();
  await tab.button("Pause…").click();
  await tab.dialog.getByLabel("Reason").fill("Under review");
  await tab.confirm("Pause 1 execution");
  await client.reaches("Smythe", "PAUSED");
});

uiTest(
  "the overview and a refused bulk redrive offer a rerun, which takes the failures off the overview",
  async (tab) => {
    const charge = { id: "charge", task: "payments.charge", compensate: { task: "payments.refund" } };
    await deploy("parcel", [charge, { ...book, after: ["charge"] }]);
    for (const id of ["parcel-1", "parcel-2"]) {
      await client.start("parcel", id);
      await client.reaches(id, "FAILED");
    }
    await tab.open("?workflow=parcel");
    await tab.button("Rerun all…", tab.region("Failed")).and(tab.page.locator(".primary")).waitFor();
    await tab.button("Redrive all…", tab.region("Failed")).click();
    await tab.sees(/2 executions would refuse it: .*compensations have already run/);
    assert.ok(await tab.button("Redrive", tab.dialog).isDisabled());
    await tab.audit();
    worker.repaired = true;
    await tab.button("Rerun 2 executions instead…").click();
    await fill(tab.dialog, { "From step": "charge", "Reason (required)": "The carrier knows the postcode now" });
    await tab.sees("2 executions would accept it");
    await tab.audit();
    await tab.confirm("Rerun 2 executions");
    await tab.sees("2 of 2 done");
    await tab.open("?workflow=parcel");
    await tab.region("Latest executions").waitFor();
    assert.equal(await tab.link(/^Failed/).count(), 0);
  },
);

uiTest("a bulk rerun shows the repeated work of a sample before it can start", async (tab) => {
  const charge = { id: "charge", task: "payments.charge", when: "input.due" };
  await deploy("fee", [charge]);
  for (let n = 0; n < 21; n++) await client.start("fee", `fee-${n}`, { due: n !== 10 });
  for (let n = 0; n < 21; n++) await client.reaches(`fee-${n}`, "COMPLETED");
  await tab.open("executions?workflow=fee&status=completed");
  await tab.button("Rerun…").click();
  const held: Route[] = [];
  await tab.page.route("**/fee-11/rerun", (route) => void held.push(route));
  await fill(tab.dialog, { "From step": "charge", "Reason (required)": "The fee is due again" });
  const route = await eventually("the dry run", () => held[0]);
  assert.ok(await tab.button("Rerun 21 executions").isDisabled());
  tab.expectedFailures = /fee-11/;
  await route.abort();
  await tab.sees("The first 20 reruns are a sample. The others may repeat other work.");
  await tab.sees(/18 of 20: repeats charge/);
  await tab.sees(/18 of 20: work that was not undone runs again with new idempotency keys: charge/);
  await tab.sees(/1 of 20: the repeated work is unknown/);
  await tab.sees("20 executions would need consent");
  await tab.button("Rerun 1 execution").waitFor();
  await tab.audit();
  await tab.dialog.getByLabel("need consent").selectOption("Include them");
  await tab.confirm("Rerun 21 executions");
  await tab.sees("21 of 21 done");
  await tab.sees("Needed consent");
});

/** Completes two executions, of which only the first has charged, and fills in their bulk rerun. */
async function prepareRerun(tab: Tab, name: string) {
  await deploy(name, [{ id: "charge", task: "payments.charge", when: "input.due" }]);
  for (const due of [true, false]) {
    await client.start(name, `${name}-${due}`, { due });
    await client.reaches(`${name}-${due}`, "COMPLETED");
  }
  await tab.open(`executions?workflow=${name}&status=completed`);
  await tab.button("Rerun…").click();
  await fill(tab.dialog, { "From step": "charge", "Reason (required)": "It is due again" });
  await tab.sees("1 execution would need consent");
}

uiTest("a bulk rerun skips executions that need consent by default", async (tab) => {
  await prepareRerun(tab, "toll");
  await tab.confirm("Rerun 1 execution");
  await tab.sees("1 of 2 done, 1 skipped");
  await tab.sees("toll-true");
  await tab.audit();
});

uiTest(
  "before cluster format 6, a bulk rerun leaves out the executions that are known to need consent",
  async (tab) => {
    tab.expectedFailures = /status of 409/;
    const json = { error: { code: "CLUSTER_FORMAT", message: "this needs cluster format 6" } };
    await tab.page.route("**/executions:batch", (route) =>
      route.request().postDataJSON().on_repeat === "skip" ? route.fulfill({ status: 409, json }) : route.continue(),
    );
    await prepareRerun(tab, "levy");
    await tab.sees("Skipping all needs cluster format 6");
    await tab.confirm("Rerun 1 execution");
    await tab.sees("1 of 1 done");
  },
);

uiTest("a bulk action on selected rows leaves one that no longer matches the list's filter", async (tab) => {
  await deploy("hold", [{ id: "nap", sleep: "1h" }]);
  for (const id of ["hold-1", "hold-2"]) await client.start("hold", id);
  await tab.open("executions?workflow=hold&status=running");
  await tab.page.getByLabel("Select all on this page").check();
  await tab.button("Cancel…").click();
  await tab.sees("Dry run: 2 executions");
  await client.post("executions/hold-2/pause");
  await tab.dialog.getByLabel("Reason").fill("Expired");
  await tab.confirm("Cancel 2 executions");
  await tab.sees("The action was applied to 1 execution");
  assert.equal((await client.state("hold-2")).status, "PAUSED");
});

uiTest("the overview retries all waiting steps now", async (tab) => {
  const retry = { initial_delay: "1h", max_delay: "1h" };
  await deploy("lead", [{ id: "save", task: "crm.upsert", input: { fault: "quota" }, retry }]);
  await client.start("lead", "lead-1");
  await client.reaches("lead-1", "RETRY_WAIT", "save");
  worker.repaired = true;
  await tab.open("");
  await tab.button("Retry all now…").click();
  await tab.dialog.getByLabel("Reason").fill("The quota was raised");
  await tab.confirm("Retry 1 execution now");
  await client.reaches("lead-1", "COMPLETED");
});

uiTest("the charts show a failure and the deployment before it", async (tab) => {
  await deploy("label", [{ id: "nap", sleep: "20ms" }]);
  await client.start("label", "label-1");
  await deploy("label", [book], { version: "1.1.0" });
  await client.start("label", "label-2");
  await tab.open("workflows/label?tab=activity");
  await tab.page.getByLabel("Period").selectOption("Last hour");
  await tab.sees("1m per bar");
  for (const text of ["Executions: 1", "1.1.0"]) await tab.sees(text, tab.region("Failures"));
  await tab.sees(/Median: \d/);
  await tab
    .region("Failures")
    .getByText(/\d:\d\d:00/)
    .nth(3)
    .waitFor();
  await tab.audit();
  await tab.region("Failures").getByRole("slider").press("ArrowLeft");
  await tab.sees("Executions: 0");
});

uiTest("a withdrawal names the parents that keep calling the version", async (tab) => {
  await deploy("booking", [book]);
  await deploy("trip", [{ id: "book", workflow: { name: "booking", version } }]);
  await tab.open("workflows/booking?tab=versions");
  await tab.button(/^Withdraw/).click();
  await tab.sees("trip 1.0.0", tab.dialog);
  await tab.audit();
});
