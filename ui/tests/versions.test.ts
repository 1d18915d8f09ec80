// Shipping a fix through the UI. Each test that changes versions has a workflow of its own.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { after, afterEach } from "node:test";
import { promisify } from "node:util";
import { MARKUP } from "./fixture/seed.ts";
import { startShop } from "./fixture/shop.ts";
import { ORBIT } from "./support/node.ts";

const { client, worker, uiTest, stop } = await startShop();
after(stop);
afterEach(() => void (worker.repaired = false));

/** A membership. Version 1.0.0 charges 100 times the price. Later ones fix that, and require a `plan`. */
function source(name: string, version: string, cents = "input.cents") {
  const isFirst = version === "1.0.0";
  return `
name: ${name}
version: ${version}
input: { type: object, required: [${isFirst ? "" : "plan"}], additionalProperties: true }
signals: { renew: {} }
tasks: { ledger.debit: { version: 1.0.0 }, ledger.credit: { version: 1.0.0 }, bank.transfer: { version: 1.0.0 } }
steps:
  - { id: book, task: ledger.debit, compensate: { task: ledger.credit } }
  - id: charge
    after: [book]
    task: bank.transfer
    input: ${isFirst ? '{ cents: "${input.cents * 100}", fault: "${input.fault}" }' : `{ cents: "\${${cents}}" }`}
    on_failure: suspend
  - { id: renewal, after: [charge], await: { signal: renew } }
  - { id: again, after: [renewal], continue_as_new: { input: "\${input}" } }`;
}

/** Starts `NAME-1`, `NAME-2` and so on with version 1.0.0, then deploys 1.1.0. */
async function seed(name: string, ...inputs: { plan?: string; fault?: string }[]) {
  await client.send("POST", "workflows", source(name, "1.0.0"), "application/yaml");
  for (const [index, input] of inputs.entries()) {
    const id = `${name}-${index + 1}`;
    await client.start(name, id, { cents: 999, fault: "none", ...input });
    await (input.fault ? client.reaches(id, "SUSPENDED", "charge") : client.reaches(id, "WAITING", "renewal"));
  }
  await client.send("POST", "workflows", source(name, "1.1.0"), "application/yaml");
}

const versionOf = async (id: string) => (await client.get<{ version: string }>(`executions/${id}`)).version;
const plan = "monthly";

uiTest("versions are compared, and those executions migrate that the report says can move", async (tab) => {
  await seed("gym", { plan }, { plan }, {});
  await tab.open("workflows/gym?tab=versions");
  await tab.link("Compare 1.0.0").click();
  await tab.sees("input.cents * 100", tab.group("Changes"));
  await tab.sees("3 open");
  await tab.audit();
  await tab.button("Migrate to 1.1.0…").click();
  for (const text of ["2 can move", "1 cannot move", "gym-3"]) await tab.sees(text, tab.region("Preview"));
  await tab.audit();
  assert.equal(await versionOf("gym-1"), "1.0.0");
  await tab.dialog.getByLabel("Reason").fill("Charged 100 times the price");
  await tab.confirm("Migrate 2 executions");
  await tab.sees("applied to 2 executions, and failed for 1");
  assert.deepEqual(await Promise.all(["gym-1", "gym-2", "gym-3"].map(versionOf)), ["1.1.0", "1.1.0", "1.0.0"]);
});

uiTest("a workflow whose versions are all withdrawn can be opened and reinstated", async (tab) => {
  tab.expectedFailures = /status of 404.*workflows\/pool$/;
  await seed("pool");
  await tab.open("workflows/pool?tab=versions");
  for (const [version, consequence] of Object.entries({ "1.1.0": "will use 1.0.0", "1.0.0": "No other version" })) {
    await tab.button(`Withdraw ${version}`).click();
    await tab.sees(consequence, tab.dialog);
    await tab.confirm("Withdraw");
  }
  await assert.rejects(client.start("pool", "pool-1"), /WITHDRAWN/);
  await tab.page.reload();
  await tab.button("Reinstate 1.0.0").waitFor();
  await tab.audit();
  await tab.button("Reinstate 1.0.0").click();
  await tab.confirm("Reinstate");
  await client.start("pool", "pool-1");
  assert.equal(await versionOf("pool-1"), "1.0.0");
});

uiTest("a backtest takes a version or a pasted document, and outlives a visit to an example", async (tab) => {
  tab.expectedFailures = /status of 400.*backtests/;
  await seed("club", { plan });
  await tab.open("workflows/club?tab=backtest&version=1.0.0");
  await tab.button("Run backtest").click();
  await tab.sees("No differences");
  await tab.page.getByLabel("Candidate").selectOption("Pasted document");
  for (const [cents, text] of [
    ["1 +", "INVALID_IR"],
    [`'${MARKUP}'`, "<img src=x"],
  ]) {
    await tab.page.getByLabel("YAML or JSON").fill(source("club", "2.0.0", cents));
    await tab.button("Run backtest").click();
    await tab.sees(text);
  }
  await tab.link("club-1").first().click();
  await tab.shows("club-1");
  await tab.page.goBack();
  await tab.sees("charge", tab.group("Differences"));
  await tab.audit();
});

uiTest("a migration is refused, chosen for the next run, dropped, and made in place", async (tab) => {
  await seed("spa", {}, { plan });
  await tab.open("executions/spa-1");
  await tab.button("Migrate").click();
  await tab.sees("It cannot move to 1.1.0");
  assert.ok(await tab.button("Migrate", tab.dialog).isDisabled());
  await tab.audit();
  await tab.dialog.getByLabel("When").selectOption("next_run");
  await tab.confirm("Migrate");
  await tab.sees("The next run begins on version 1.1.0");
  await client.post("executions/spa-1/signals/renew?dedup_id=1");
  await tab.page.reload();
  await tab.sees("This run could not begin on 1.1.0");
  await tab.audit();
  await tab.button("Keep current version").click();
  await tab.confirm("Keep version");
  await tab.lacks("1.1.0");
  await tab.open("executions/spa-2");
  await tab.shows("spa-2");
  await tab.button("Migrate").click();
  await tab.confirm("Migrate");
  await tab.sees("Migrated from 1.0.0 to 1.1.0");
  await tab.link("spa 1.1.0").waitFor();
});

uiTest("one or many are redriven with a version, and the migrated history replays", async (tab) => {
  await seed("dojo", { plan, fault: "limit" }, { plan, fault: "limit" });
  await tab.open("executions/dojo-1?tab=history");
  await tab.button("Redrive").click();
  await tab.dialog.getByLabel("Version").selectOption("1.1.0");
  await tab.sees("idempotency key", tab.region("Preview"));
  await tab.confirm("Redrive");
  await client.reaches("dojo-1", "WAITING", "renewal");
  await tab.sees("Migrated from 1.0.0 to 1.1.0");
  await tab.audit();
  await promisify(execFile)(ORBIT, ["replay", await tab.download("Download history")]);
  await tab.open("?workflow=dojo");
  await tab.button("Redrive all…", tab.region("Suspended")).click();
  await tab.dialog.getByLabel("Version").selectOption("1.1.0");
  await tab.dialog.getByLabel("Reason").fill("The amount is fixed");
  await tab.confirm("Redrive 1 execution");
  await client.reaches("dojo-2", "WAITING", "renewal");
});

uiTest("a cancellation previews its compensations, and a rerun keeps earlier results", async (tab) => {
  await seed("rink", { plan });
  await tab.open("executions/rink-1?unit=charge");
  await tab.button("Cancel").click();
  await tab.sees("compensates book", tab.region("Preview"));
  await tab.dialog.getByLabel("Force").check();
  await tab.lacks("compensates book");
  await tab.confirm("Cancel execution");
  await tab.button("Rerun from here").click();
  await tab.dialog.getByLabel("Version").selectOption("1.1.0");
  await tab.dialog.getByLabel("New execution id").fill("rink-again");
  await tab.sees("Keeps the results of book");
  await tab.audit();
  await tab.confirm("Rerun");
  await tab.sees("Rerun of rink-1 from step charge");
  assert.equal(await versionOf("rink-again"), "1.1.0");
  await tab.open("executions/rink-1");
  await tab.sees("Superseded by rink-again");
});

uiTest("a task that was cancelled in flight is named", async (tab) => {
  const document = "{name: post, version: 1.0.0, tasks: {send: {version: 1.0.0}}, steps: [{id: ship, task: send}]}";
  await client.send("POST", "workflows", document, "application/yaml");
  await client.start("post", "parcel", {});
  const contracts = [{ task_name: "send", contract_version: "1.0.0" }];
  const { worker_session_id } = await client.post<{ worker_session_id: string }>("workers/register", {
    worker_id: "courier",
    runtime: "test",
    contracts,
  });
  await client.post("workers/poll", { worker_session_id });
  await client.post("executions/parcel/cancel", {});
  await tab.open("executions/parcel");
  await tab.sees("This work may have taken effect, and was not undone: ship");
  await tab.audit();
});

uiTest("a unit in back-off is retried now", async (tab) => {
  await client.start("crm-sync", "hurried", { fault: "quota" });
  await client.reaches("hurried", "RETRY_WAIT", "upsert");
  await tab.open("executions/hurried?unit=upsert");
  await tab.button("Retry now", tab.region("Unit details")).click();
  await tab.sees("upsert", tab.region("Preview"));
  worker.repaired = true;
  await tab.confirm("Retry now");
  await client.reaches("hurried", "COMPLETED");
});
