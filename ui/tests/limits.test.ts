// Concurrency and rate limits. Each test has workflows and limits of its own.
import assert from "node:assert/strict";
import { after } from "node:test";
import type { GetLimitResponse, SetLimitRequest } from "../src/lib/schemas.ts";
import { MARKUP } from "./fixture/seed.ts";
import { startShop } from "./fixture/shop.ts";
import { accessFlags, READER_TOKEN, signIn } from "./support/access.ts";
import { fill } from "./support/browser.ts";
import { eventually } from "./support/eventually.ts";

const PER_CUSTOMER = { key: "input.customer", concurrency: 1 };

const { client, uiTest, stop } = await startShop(accessFlags("own", ["read"]));
after(stop);

const setLimit = (name: string, settings: SetLimitRequest) =>
  client.send("PUT", `limits/${name}`, JSON.stringify(settings));
const getLimit = async (name: string) => (await client.get<GetLimitResponse>(`limits/${name}`)).limit;

/** Starts `NAME-1`, `NAME-2` and so on. They reach the limit in that order. */
async function seed(name: string, settings: SetLimitRequest, customers: (string | undefined)[]) {
  // The task's worker never polls, so each holder keeps its permit.
  const contracts = [{ task_name: name, contract_version: "1.0.0" }];
  await client.post("workers/register", { worker_id: name, runtime: "test", contracts });
  const steps = [{ id: "work", task: name, input: "${input}" }];
  await client.post("workflows", { name, version: "1.0.0", tasks: { [name]: { version: "1.0.0" } }, steps });
  await setLimit(name, settings);
  for (const [index, customer] of customers.entries()) {
    await client.start(name, `${name}-${index + 1}`, { customer });
    await eventually("the request for a permit", async () => {
      const { held, waiting } = (await getLimit(name)).usage;
      return held + waiting > index;
    });
  }
}

uiTest("links lead from the list to a key, its waiter and its holder, and keys stay text", async (tab) => {
  tab.expectedFailures = /status of 401/;
  const key = `${MARKUP} a+b&c=%2F/#?ü`;
  const settings = { task: "render", ...PER_CUSTOMER, overrides: { "acme\n": { concurrency: 7 } } };
  await seed("render", settings, [key, key, "", "acme\n", "x".repeat(256), undefined]);
  await signIn(tab, "limits");
  await tab.page.getByRole("row", { name: "render Key error Task render 1 at once per key 5 1 5" }).waitFor();
  await tab.audit();
  await tab.link("render").click();
  await tab.sees("The key expression failed: the key is null");
  await tab.sees("7 at once", tab.region("Overrides"));
  await tab.link(key).click();
  await tab.link("render-1", tab.region("Holders")).waitFor();
  await tab.audit();
  await tab.link("render-2", tab.region("Waiters")).click();
  await tab.link(key, tab.region("Explanation")).waitFor();
  await tab.sees("Limited", tab.region("Unit details"));
  await tab.audit();
  await tab.link("render-1 work", tab.region("Unit details")).click();
  await tab.shows("render-1");

  await tab.open("limits/render");
  for (const [text, holder] of [
    ['""', "render-3"],
    ['"acme\\n"', "render-4"],
    ["(invalid)", "render-6"],
    ["acme", "No holders"],
  ]) {
    await fill(tab.main, { "Exact key": text });
    await tab.page.keyboard.press("Enter");
    await tab.sees(holder, tab.region("Holders"));
  }
  await fill(tab.main, { "Exact key": "ü".repeat(129) });
  await tab.sees("at most 256 bytes");
});

uiTest("an execution shows its workflow limit, and starts when that is deleted", async (tab) => {
  tab.expectedFailures = /status of 401|status of 404.*limits/;
  await seed("nightly", { workflow: "nightly", concurrency: 1 }, ["a", "b"]);
  await signIn(tab, "executions/nightly-2");
  await tab.link("nightly-1", tab.region("Explanation")).waitFor();
  await tab.link("nightly", tab.region("Explanation")).click();
  await tab.link("nightly-2", tab.region("Waiters")).waitFor();
  await tab.button("Delete").click();
  await tab.sees("1 waiting execution", tab.dialog);
  await tab.confirm("Delete limit");
  await tab.shows("Limits");
  await client.reaches("nightly-2", "SCHEDULED", "work");
});

uiTest("the form warns of mistakes, and does not replace a limit with the same name", async (tab) => {
  tab.expectedFailures = /status of 401|status of 4.*limits/;
  await setLimit("taken", { task: "taken", concurrency: 1 });
  await signIn(tab, "limits");
  await tab.button("New limit").click();
  await tab.dialog.getByLabel("Applies to").selectOption("workflow");
  await tab.dialog.getByLabel("When full").selectOption("skip");
  await fill(tab.dialog, { Name: "taken", Workflow: "mistyped", Concurrency: "2", Rate: "0/s", Burst: "3" });
  await tab.sees(/concurrency.*0/, tab.region("Preview"));
  await fill(tab.dialog, { Rate: "5/s", "Key expression": "input.customer" });
  await tab.page.keyboard.press("Enter");
  await tab.sees("LIMIT_CONFLICT", tab.dialog.getByRole("alert"));
  await tab.button("Add override").click();
  await fill(tab.group("Override 1"), { Key: "__proto__", Concurrency: "0" });
  await fill(tab.dialog, { Name: "created" });
  await tab.sees("mistyped", tab.region("Preview"));
  await assert.rejects(getLimit("created"), /LIMIT_NOT_FOUND/);
  await tab.audit();
  await tab.confirm("Create limit");
  await tab.link("__proto__", tab.region("Overrides")).waitFor();
  assert.deepEqual((await getLimit("created")).settings, {
    workflow: "mistyped",
    key: "input.customer",
    concurrency: 2,
    rate: "5/s",
    burst: 3,
    when_full: "skip",
    overrides: { ["__proto__"]: { concurrency: 0 } },
  });
});

uiTest("an edit keeps the overrides that it does not show, and detects a concurrent change", async (tab) => {
  tab.expectedFailures = /status of 40[19]/;
  const overrides = Object.fromEntries(Array.from({ length: 1000 }, (_, n) => [` c${n}\n`, { concurrency: n }]));
  await setLimit("edited", { task: "edited", ...PER_CUSTOMER, overrides });
  await signIn(tab, "limits/edited");
  await fill(tab.main, { "Exact key": "half typed" });
  await tab.button("Edit").click();
  await setLimit("edited", { task: "edited", ...PER_CUSTOMER, rate: "9/s", overrides });
  await tab.sees("9/s", tab.region("Settings"));
  assert.equal(await tab.page.getByLabel("Exact key").inputValue(), "half typed");
  await tab.button("Save").press("Enter");
  await tab.sees("LIMIT_CONFLICT", tab.dialog.getByRole("alert"));
  await tab.button("Close").click();

  await tab.button("Edit").click();
  await fill(tab.dialog, { Rate: "", "Filter overrides": "c99" });
  await tab.button("Remove override", tab.group("Override 1")).click();
  await fill(tab.group("Override 1"), { Concurrency: "4" });
  await tab.confirm("Save");
  delete overrides[" c99\n"];
  overrides[" c990\n"].concurrency = 4;
  assert.deepEqual((await getLimit("edited")).settings, { task: "edited", ...PER_CUSTOMER, overrides });
});

uiTest("a scoped reader is told what is hidden, and cannot change limits", async (tab) => {
  tab.expectedFailures = /status of 401/;
  await setLimit("own-task", { task: "own", concurrency: 0 });
  await seed("own", { workflow: "own", ...PER_CUSTOMER }, ["acme", "acme"]);
  await signIn(tab, "executions/own-1", READER_TOKEN);
  await tab.sees("own-task", tab.region("Explanation").getByRole("definition"));
  assert.equal(await tab.link("own-task").count(), 0);
  await tab.open("executions/own-2");
  await tab.sees("1 holder that you cannot list");
  await tab.link("acme").click();
  await tab.sees("Waiters are hidden");
  await tab.link("All keys").click();
  await tab.sees("Keys are hidden");
  assert.equal(await tab.button(/Edit|Delete/).count(), 0);
  await tab.open("limits");
  await tab.sees("Task limits may also apply");
  assert.equal(await tab.button("New limit").count(), 0);
});

uiTest("a debounce for a pattern needs no concurrency, and can become a queue", async (tab) => {
  tab.expectedFailures = /status of 401/;
  await client.post("workflows", { name: "index-users", version: "1.0.0", steps: [{ id: "work", compute: "1" }] });
  await signIn(tab, "limits");
  await tab.button("New limit").click();
  await tab.dialog.getByLabel("Applies to").selectOption("workflow");
  await tab.dialog.getByLabel("When full").selectOption("debounce");
  await fill(tab.dialog, { Name: "index", Workflow: "index-*", "Key expression": "input.customer" });
  await fill(tab.dialog, { "Quiet period": "1h", "Maximum delay": "2h", "Queue timeout": "3h" });
  await tab.sees("Allows the newest after 1h of quiet per key", tab.region("Preview"));
  await tab.confirm("Create limit");
  await tab.sees(/index-\*.*Maximum delay\s*2h\s*Queue timeout\s*3h/s, tab.region("Settings"));
  assert.equal(await tab.region("Settings").getByRole("link").count(), 0);

  await client.start("index-users", "index-1", { customer: "acme" });
  await tab.link("acme").click();
  await client.start("index-users", "index-2", { customer: "acme" });
  await client.reaches("index-1", "CANCELLED");
  await tab.link("index-2", tab.region("Waiters")).click();
  await tab.sees("the newest after a quiet period");
  await tab.link("index", tab.region("Explanation")).click();
  await tab.button("Edit").click();
  await tab.dialog.getByLabel("When full").selectOption("queue");
  await fill(tab.dialog, { Concurrency: "1" });
  await tab.confirm("Save");
  await client.reaches("index-2", "COMPLETED");
  assert.equal((await getLimit("index")).settings.queue_timeout, "3h");
});
