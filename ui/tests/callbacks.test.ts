// Webhooks, keyed signals, deferred tasks and the live stream.
import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { after } from "node:test";
import { MARKUP } from "./fixture/seed.ts";
import { startShop } from "./fixture/shop.ts";
import { accessFlags, READER_TOKEN, signIn } from "./support/access.ts";
import { fill, type Tab } from "./support/browser.ts";
import { eventually } from "./support/eventually.ts";

const version = "1.0.0";
const { client, uiTest, stop } = await startShop(accessFlags("check", ["read", "webhook"]));
after(stop);

await client.post("workflows", {
  name: "check",
  version,
  signals: { verdict: { type: "object" }, veto: { type: "object" } },
  steps: [
    { id: "result", for: { each: "input.ids", as: "item" }, await: { signal: ["verdict", "veto"], key: "${item}" } },
  ],
});

/** Starts an execution `name` of one task. Returns a function that takes the task, and returns its token. */
async function startTask(name: string) {
  const steps = [{ id: "work", task: name, retry: { max_attempts: 2, initial_delay: "1ms" } }];
  const queries = { progress: "steps.work.status" };
  await client.post("workflows", { name, version, tasks: { [name]: { version } }, queries, steps });
  await client.start(name, name);
  const { worker_session_id } = await client.post<{ worker_session_id: string }>("workers/register", {
    worker_id: name,
    runtime: "typescript",
    slots: 1,
    contracts: [{ task_name: name, contract_version: version }],
  });
  const poll = () =>
    client.post<{ tasks?: { token: string }[] }>("workers/poll", { worker_session_id, wait_ms: 500, max_tasks: 1 });
  return () => eventually("a task", async () => (await poll()).tasks?.at(0)?.token);
}

async function defer(token: string) {
  const { completion_token } = await client.post<{ completion_token: string }>("tasks/completion-token", { token });
  await client.post("tasks/defer", { token });
  return completion_token;
}

/** Closes the dialog of a new secret. Returns a function that sends a delivery with it, and returns its status. */
async function takeSecret(tab: Tab) {
  await tab.sees("It is not shown again");
  await tab.page.keyboard.press("Escape");
  const [secret, url] = await tab.dialog.locator("code").allInnerTexts();
  await tab.confirm("Done");
  assert.ok(!(await tab.page.content()).includes(secret));
  return async (id: string) => {
    const body = JSON.stringify({ id });
    const signature = createHmac("sha256", secret).update(body).digest("hex");
    const headers = { "content-type": "application/json", "x-signature": signature };
    return (await fetch(url, { method: "POST", headers, body })).status;
  };
}

uiTest("a webhook is created, edited, rotated and deleted, and lists its deliveries", async (tab) => {
  tab.expectedFailures = /status of 40[0149]/;
  await signIn(tab, "webhooks");
  await tab.button("New webhook").click();
  await tab.dialog.getByLabel("Action").selectOption("Signal by key");
  await tab.dialog.getByLabel("Signature scheme").selectOption("Generic HMAC");
  await fill(tab.dialog, { Name: "vendor", Workflow: "check", Signal: "verdict", "Correlation key": "body." });
  await tab.button("Create webhook").click();
  await tab.sees("key", tab.dialog.getByRole("alert"));
  await tab.audit();
  await fill(tab.dialog, { "Correlation key": "body.id" });
  await tab.button("Create webhook").click();
  const deliverOld = await takeSecret(tab);
  assert.equal(await deliverOld(MARKUP), 200);

  await tab.button("Edit").click();
  assert.ok(await tab.dialog.getByLabel("Workflow", { exact: true }).isDisabled());
  await fill(tab.dialog, { Filter: "body.id != 'ping'" });
  await tab.confirm("Save");
  await tab.sees("body.id != 'ping'", tab.region("Mapping"));
  await tab.button("Rotate secret").click();
  await fill(tab.dialog, { "Grace period": "0" });
  await tab.button("Rotate secret", tab.dialog).click();
  const deliverNew = await takeSecret(tab);
  assert.deepEqual([await deliverOld("ping"), await deliverNew("ping")], [401, 200]);
  for (const text of ["Signalled", MARKUP, "Refused", "Filtered"])
    await tab.sees(text, tab.region("Recent deliveries"));
  await tab.audit();

  await tab.button("Edit").click();
  await client.post("webhooks/vendor/rotate");
  await tab.button("Save").click();
  await tab.sees("WEBHOOK_CONFLICT");
  await tab.button("Close").click();
  await tab.button("Delete").click();
  await tab.confirm("Delete webhook");
  await tab.sees("No webhooks yet");
});

uiTest("a caller who can neither start nor signal cannot change webhooks", async (tab) => {
  tab.expectedFailures = /status of 401/;
  await client.post("webhooks", { name: "orders", settings: { workflow: "check" } });
  await signIn(tab, "webhooks", READER_TOKEN);
  await tab.sees("Starts the latest version");
  assert.equal(await tab.button("New webhook").count(), 0);
  await tab.link("orders").click();
  await tab.sees("No recent deliveries");
  assert.equal(await tab.button(/Edit|Rotate|Delete/).count(), 0);
});

uiTest("a Stripe webhook asks for the secret that Stripe issues", async (tab) => {
  tab.expectedFailures = /status of 401/;
  await signIn(tab, "webhooks");
  await tab.button("New webhook").click();
  await tab.dialog.getByLabel("Signature scheme").selectOption("stripe");
  await fill(tab.dialog, { Name: "payments", Workflow: "check" });
  await tab.button("Create webhook").click();
  await tab.sees("Add this URL in Stripe");
  await tab.confirm("Done");
  await tab.button("Rotate secret").click();
  await tab.dialog.locator("input:invalid").fill("whsec_example");
  await tab.confirm("Rotate secret");
});

uiTest("a caller without `list` can only look up a key", async (tab) => {
  tab.expectedFailures = /status of 401/;
  await signIn(tab, "workflows/check?tab=signals&version=1.0.0", READER_TOKEN);
  await tab.sees("Listing all keys needs");
  await fill(tab.main, { "Exact key": "unused" });
  await tab.button("Look up").click();
  await tab.sees("No signals with this key");
});

uiTest("a keyed wait links to its key and gets a signal by key, and a mistyped key is listed", async (tab) => {
  tab.expectedFailures = /status of 401/;
  const key = `${MARKUP} a+b&c=%2F/#?ü\n`;
  await client.start("check", "check-1", { ids: ["first", key] });
  await signIn(tab, "executions/check-1?unit=result[1]");
  await tab.link("first", tab.region("Explanation")).waitFor();
  await tab.button("Send signal", tab.region("Explanation")).click();
  await fill(tab.dialog, { "Correlation key": "mistyped" });
  await tab.confirm("Send signal");
  await tab.sees("is kept until a wait takes it");
  await tab.link(JSON.stringify(key), tab.region("Unit details")).click();
  await tab.link("check-1", tab.region("Open waits")).click();
  await tab.button("Send signal", tab.region("Unit details")).click();
  await tab.dialog.locator("select").selectOption("veto");
  await tab.confirm("Send signal");
  await tab.sees("Succeeded", tab.region("Unit details"));

  await tab.open("workflows/check");
  await tab.page.getByRole("tab", { name: "Keyed signals" }).click();
  await tab.page.getByRole("row", { name: "mistyped verdict Kept" }).waitFor();
  await fill(tab.main, { "Exact key": JSON.stringify(key) });
  await tab.button("Look up").click();
  await tab.page.getByRole("row", { name: "veto Delivered check-1" }).waitFor();
  await tab.audit();
});

uiTest("a deferred task is failed and completed with its tokens, and a used one is reported", async (tab) => {
  tab.expectedFailures = /status of 401/;
  const take = await startTask("transcode");
  const first = await defer(await take());
  await signIn(tab, "executions/transcode?unit=work");
  await tab.sees(/^Deferred$/, tab.region("Unit details"));
  await tab.button("Fail task").click();
  await fill(tab.dialog, { "Completion token": ` ${first} `, "Error code": "VENDOR_DOWN" });
  await tab.confirm("Fail task");
  const second = await defer(await take());
  await tab.page.reload();
  await tab.sees("VENDOR_DOWN", tab.region("Unit details"));
  await tab.button("Complete task").click();
  await fill(tab.dialog, { "Completion token": first, Output: '{"frames": 9007199254740993}' });
  await tab.button("Complete task", tab.dialog).click();
  await tab.sees("already used", tab.dialog);
  await fill(tab.dialog, { "Completion token": second });
  await tab.confirm("Complete task");
  await tab.sees("9007199254740993", tab.group("output"));
  assert.equal(await tab.button(/(Complete|Fail) task/).count(), 0);
});

uiTest("heartbeats and query results arrive without a poll, and a hidden tab closes its stream", async (tab) => {
  tab.expectedFailures = /status of 401/;
  const { page } = tab;
  const token = await (await startTask("import"))();
  const heartbeat = (details: string) => client.post("tasks/heartbeat", { token, details });
  const setHidden = (value: boolean) =>
    page.evaluate((value) => {
      Object.defineProperty(document, "hidden", { value, configurable: true });
      document.dispatchEvent(new Event("visibilitychange"));
    }, value);
  // The slow poll never fires. Shorter timers do, and a fixed clock keeps their delays exact.
  await page.addInitScript(`{
    const start = setTimeout;
    window.setTimeout = (action, ms) => (ms >= 5000 ? 0 : start(action, ms));
    performance.now = () => 0;
  }`);
  await signIn(tab, "executions/import?tab=queries&unit=work");
  await tab.button("Run progress").click();
  await tab.sees(/DISPATCHED|running/i, tab.group("result"));
  await tab.sees("Idempotency key");
  await heartbeat("first half");
  await tab.sees("first half", tab.group("heartbeat_details"));

  await Promise.all([
    page.waitForEvent("requestfailed", (request) => request.url().includes("/stream")),
    setHidden(true),
  ]);
  await heartbeat("second half");
  await setHidden(false);
  await tab.sees("second half", tab.group("heartbeat_details"));

  await tab.sees(/^Live$/);
  await client.post("tasks/complete", { token, output: {} });
  await tab.sees(/succeeded/i, tab.group("result"));
  await tab.lacks(/^Live$/);
});
