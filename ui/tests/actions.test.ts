// Changes made through the UI. Each test has its own executions, and checks the result through the API.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { after, afterEach } from "node:test";
import { promisify } from "node:util";
import { BIG_INTEGER, openInvoice, suspendedPayout } from "./fixture/seed.ts";
import { startShop } from "./fixture/shop.ts";
import { eventually } from "./support/eventually.ts";
import { ORBIT } from "./support/node.ts";

const { client, worker, uiTest, stop } = await startShop();
after(stop);
afterEach(() => void (worker.repaired = false));

uiTest("a bulk redrive goes from dry run to reason to progress, on exactly the previewed set", async (tab) => {
  const ids = ["bulk-1", "bulk-2", "bulk-3"];
  for (const id of ids) await suspendedPayout(client, id);
  await tab.open("");
  await tab.button("Redrive all…", tab.region("Suspended")).click();
  await tab.sees("Dry run: 3 executions");
  await tab.audit();
  await suspendedPayout(client, "bulk-late");
  worker.repaired = true;
  await tab.dialog.getByLabel("Reason").fill("The bank raised the limit");
  await tab.confirm("Redrive 3 executions");
  await tab.sees("3 of 3 done");
  await tab.sees("The bank raised the limit");
  for (const id of ids) await client.reaches(id, "COMPLETED");
  assert.equal((await client.state("bulk-late")).units.transfer.status, "SUSPENDED");
});

uiTest("a bulk cancellation affects only the selected rows", async (tab) => {
  for (const id of ["row-1", "row-2"]) await openInvoice(client, id);
  await tab.open("executions?id_prefix=row-");
  await tab.page.getByLabel("Select row-2").check();
  await tab.button("Cancel…").click();
  await tab.dialog.getByLabel("Reason").fill("Issued twice");
  await tab.confirm("Cancel 1 execution");
  await tab.sees("1 of 1 done");
  await client.reaches("row-2", "CANCELLED");
  assert.equal((await client.state("row-1")).status, "RUNNING");
});

uiTest("a bulk signal needs no payload", async (tab) => {
  await client.start("subscription", "signalled");
  await tab.open("executions?id_prefix=signalled");
  await tab.button("Signal…").click();
  const fields = { "Signal name": "renew", Payload: "", "Reason (required)": "Paid by phone" };
  for (const [label, value] of Object.entries(fields)) await tab.dialog.getByLabel(label).fill(value);
  await tab.confirm("Signal 1 execution");
  await eventually("the second run", async () => (await client.state("signalled")).run === 2);
});

uiTest("the keyboard alone finds and redrives a suspended execution", async (tab) => {
  const { keyboard } = tab.page;
  const focused = tab.page.locator(":focus");
  async function activate(name: string) {
    for (let presses = 0; !(await tab.button(name).and(focused).count()); presses++) {
      assert.ok(presses < 100, `Tab does not reach ${name}`);
      await keyboard.press("Tab");
    }
    await keyboard.press("Enter");
  }
  for (const id of ["keys-1", "keys-2"]) await suspendedPayout(client, id);
  worker.repaired = true;
  tab.expectedFailures = /status of 404.*keys-\/runs/;
  await tab.open("");
  await tab.shows("Overview");
  await keyboard.press("?");
  await tab.sees("Keyboard shortcuts", tab.dialog);
  await tab.audit();
  await keyboard.press("Escape");
  await tab.page.locator("dialog").waitFor({ state: "detached" });
  await keyboard.type("/keys-\n");
  await tab.link("keys-1", tab.group("Executions")).waitFor();
  await keyboard.type("jjk\n");
  await tab.shows("keys-2");
  await tab.button("transfer").waitFor();
  await keyboard.type("jj\n");
  await tab.button("Redrive unit").waitFor();
  await activate("Redrive unit");
  await tab.sees("transfer", tab.region("Preview"));
  await activate("Redrive");
  await tab.dialog.waitFor({ state: "detached" });
  await client.reaches("keys-2", "COMPLETED");
  await keyboard.press("Escape");
  await tab.region("Unit details").waitFor({ state: "detached" });
});

uiTest("an execution is paused, resumed, cancelled and deleted", async (tab) => {
  tab.expectedFailures = /status of 404.*controlled/;
  await openInvoice(client, "controlled");
  await tab.open("executions/controlled");
  for (const [action, confirmation, status] of [
    ["Pause", "Pause", "PAUSED"],
    ["Resume", "Resume", "RUNNING"],
    ["Cancel", "Cancel execution", "CANCELLED"],
  ]) {
    await tab.button(action).click();
    await tab.confirm(confirmation);
    await client.reaches("controlled", status);
  }
  await tab.button("Delete").click();
  await tab.confirm("Delete");
  await assert.rejects(client.state("controlled"), /NOT_FOUND/);
});

uiTest("a unit is resolved with an exact output, and the downloaded history replays", async (tab) => {
  await suspendedPayout(client, "resolved");
  await tab.open("executions/resolved?unit=transfer");
  await tab.button("Resolve unit").click();
  await tab.dialog.getByLabel("Output").fill('{"id": ');
  await tab.sees("Not valid JSON");
  await tab.audit();
  await tab.dialog.getByLabel("Output").fill(`{"id": ${BIG_INTEGER}}`);
  await tab.confirm("Resolve");
  await client.reaches("resolved", "COMPLETED");
  assert.match(await client.send("GET", "executions/resolved/output"), new RegExp(BIG_INTEGER));
  await promisify(execFile)(ORBIT, ["replay", await tab.download("Download history")]);
});

uiTest("failing a suspended unit starts the compensation", async (tab) => {
  await suspendedPayout(client, "abandoned");
  await tab.open("executions/abandoned?unit=transfer");
  await tab.button("Fail unit").click();
  await tab.sees("compensates debit", tab.region("Preview"));
  await tab.confirm("Fail");
  await client.reaches("abandoned", "FAILED");
  await tab.button("compensate:debit").waitFor();
});

uiTest("the start and signal forms keep large integers exact, and their input after an error", async (tab) => {
  tab.expectedFailures = /status of 400.*(executions|preview)$/;
  await tab.open("workflows/invoice");
  await tab.button("Start execution…").click();
  await tab.dialog.getByLabel("Execution id").fill("not an id");
  await tab.dialog.getByLabel("number").fill(BIG_INTEGER);
  await tab.button("Start").click();
  await tab.sees("INVALID_EXECUTION_ID", tab.dialog);
  await tab.audit();
  await tab.dialog.getByLabel("Execution id").fill("started");
  await tab.button("JSON").click();
  assert.match(await tab.dialog.getByLabel("Input as JSON").inputValue(), new RegExp(BIG_INTEGER));
  await tab.confirm("Start");
  await tab.button("Send signal", tab.region("Explanation")).click();
  await tab.dialog.getByLabel("number").fill(BIG_INTEGER);
  await tab.sees("payment", tab.region("Preview"));
  await tab.confirm("Send signal");
  await client.reaches("started", "COMPLETED");
  for (const payload of ["input", "output"]) {
    assert.match(await client.send("GET", `executions/started/${payload}`), new RegExp(BIG_INTEGER));
  }
});

uiTest("updates stop in a hidden tab, and then follow continue-as-new", async (tab) => {
  const setHidden = (value: boolean) =>
    tab.page.evaluate(`Object.defineProperty(document, "hidden", { value: ${value}, configurable: true });
      document.dispatchEvent(new Event("visibilitychange"))`);
  await client.start("subscription", "renewed");
  await tab.page.clock.install();
  await tab.open("executions/renewed");
  await tab.sees("renew", tab.region("Explanation"));
  await setHidden(true);
  // Counting in the page leaves out a request that began earlier.
  await tab.page.evaluate(`window.polls = 0; { const real = fetch;
    window.fetch = (url, options) => (polls += url.includes("explanation"), real(url, options)); null }`);
  await client.post("executions/renewed/signals/renew?dedup_id=1");
  await tab.page.clock.fastForward(60_000);
  assert.equal(await tab.page.evaluate("polls"), 0);
  await setHidden(false);
  await tab.sees("2 of 2");
  await tab.page.waitForFunction(() => Reflect.get(window, "polls") > 0);
});

uiTest("a schedule is created, paused, triggered and deleted", async (tab) => {
  tab.expectedFailures = /status of 404.*schedules\/yearly/;
  await tab.open("schedules");
  await tab.button("New schedule").click();
  const fields = { "Schedule id": "yearly", Workflow: "restock", "Cron expression": "30 4 1 1 *" };
  for (const [label, value] of Object.entries(fields)) await tab.dialog.getByLabel(label).fill(value);
  await tab.sees("04:30", tab.dialog);
  await tab.audit();
  await tab.confirm("Create schedule");
  for (const action of ["Pause", "Trigger"]) {
    await tab.button(action).click();
    await tab.confirm(`${action} schedule`);
  }
  await tab.sees("yearly", tab.region("Recent occurrences"));
  assert.ok((await client.get<{ paused: boolean }>("schedules/yearly")).paused);
  await tab.button("Delete").click();
  await tab.confirm("Delete schedule");
  await tab.sees("No schedules yet");
});

uiTest("a backup is created and verified", async (tab) => {
  await tab.open("cluster");
  await tab.button("Create backup").click();
  await tab.confirm("Create backup");
  await tab.button(/^Verify /).click();
  await tab.sees("The backup is intact");
});
