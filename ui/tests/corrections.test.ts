// Corrected inputs, and attempts that an operator ends. Each test has a workflow and an execution of its own.
import assert from "node:assert/strict";
import { after } from "node:test";
import type { ListProblemsResponse } from "../src/lib/schemas.ts";
import { takeTask } from "./fixture/activation.ts";
import { startShop } from "./fixture/shop.ts";
import { accessFlags, READER_TOKEN, signIn } from "./support/access.ts";
import type { Tab } from "./support/browser.ts";

const ACCOUNT = "9007199254740993";
const OVERRIDE = "Allow changing compensations";

const { client, uiTest, stop } = await startShop(accessFlags("own", ["read", "redrive"]));
after(stop);

/** Starts an order, and returns the token of its step `ship`, which follows a charge. */
async function startOrder(name: string, note = "") {
  const version = "1.0.0";
  const amount = "${input.cents}";
  await client.post("workflows", {
    name,
    version,
    input: { type: "object", properties: { account: {}, cents: {}, note: {}, zip: { type: "string" } } },
    tasks: { "payments.charge": { version }, "payments.refund": { version }, [name]: { version } },
    steps: [
      { id: "charge", task: "payments.charge", input: amount, compensate: { task: "payments.refund", input: amount } },
      { id: "ship", task: name, after: ["charge"], input: "${input.zip}", on_failure: "suspend" },
    ],
    result: "${steps.ship.output}",
  });
  const input = `{"account":${ACCOUNT},"cents":100,"note":"${note}","zip":"old"}`;
  await client.send("POST", "executions", `{"workflow":"${name}","execution_id":"${name}","input":${input}}`);
  return takeTask(client, name);
}

const fail = (token: string) => client.post("tasks/fail", { token, error_code: "ADDRESS_UNKNOWN", retryable: false });
const readInput = (id: string) => client.send("GET", `executions/${id}/input`);

async function edit(tab: Tab, from: string | RegExp, to: string) {
  await tab.dialog.getByLabel("Correct the input").check();
  const field = tab.dialog.getByLabel("Workflow input");
  await field.fill((await field.inputValue()).replace(from, to));
}

uiTest("a long attempt is listed, but not as stuck, and can be retried and then resolved", async (tab) => {
  tab.expectedFailures = /status of 401/;
  await startOrder("hung");
  // The node lists the attempt only after five minutes.
  const json = await client.get<ListProblemsResponse>("problems?workflow=hung");
  const problem = { unit: "ship", task_name: "hung", message: "Step ship has run for over five minutes" };
  const group = json.groups.find(({ kind }) => kind === "long_attempt");
  Object.assign(group!, { count: 1, causes: [{ workflow: "hung", count: 1, execution_id: "hung", problem }] });
  await tab.page.route(/v1\/problems/, (route) => route.fulfill({ json }));
  await signIn(tab, "?workflow=hung");
  await tab.sees("Nothing is stuck, but there are long attempts");
  await tab.sees("end the attempt", tab.region("Long attempt"));
  await tab.link("1 execution", tab.region("Long attempt")).click();
  await tab.shows("Executions");
  assert.equal(await tab.page.getByRole("combobox", { name: "Problem" }).inputValue(), "long_attempt");
  await tab.page.goBack();
  await tab.link("hung", tab.region("Long attempt")).click();

  await tab.button("End attempt").click();
  await tab.sees("ship", tab.region("Preview"));
  await tab.confirm("End attempt");
  await takeTask(client, "hung");
  await tab.page.reload();
  await tab.button("End attempt").click();
  await tab.dialog.getByLabel("Afterwards").selectOption("resolve");
  await tab.dialog.getByRole("textbox", { name: "Output" }).fill('"by hand"');
  await tab.audit();
  await tab.confirm("End attempt");
  assert.equal((await client.reaches("hung", "COMPLETED")).output, "by hand");
  await tab.lacks("End attempt");
});

uiTest("failing a running attempt previews the refund", async (tab) => {
  tab.expectedFailures = /status of 401/;
  await startOrder("lost");
  await signIn(tab, "executions/lost?unit=ship");
  await tab.button("End attempt").click();
  await tab.dialog.getByLabel("Afterwards").selectOption("fail");
  await tab.sees("charge", tab.region("Preview"));
  await tab.confirm("End attempt");
  await client.reaches("lost", "FAILED");
});

uiTest("a redrive changes only what was edited in a large input, and the history shows it", async (tab) => {
  tab.expectedFailures = /status of 401|status of 4.*preview/;
  await fail(await startOrder("parcel", "n".repeat(70_000)));
  const original = await readInput("parcel");
  await signIn(tab, "executions/parcel");
  await tab.button("Redrive").click();
  await edit(tab, '"old"', "false");
  await tab.sees("INVALID_INPUT", tab.region("Preview"));
  await edit(tab, "false", '"new"');
  await tab.sees("with a new input and a new idempotency key", tab.region("Preview"));
  await tab.sees("--input=@corrected.json");
  await tab.confirm("Redrive");
  assert.ok(original.includes(ACCOUNT));
  assert.ok((await readInput("parcel")) === original.replace("old", "new"));
  assert.equal((await client.get<{ input: string }>("executions/parcel/unit?key=ship")).input, "new");

  await fail(await takeTask(client, "parcel"));
  await client.post("executions/parcel/redrive");
  await tab.open("executions/parcel?tab=history");
  await tab.button("WorkflowRedriven").nth(1).waitFor();
  await tab.button("WorkflowRedriven", tab.page.getByRole("row", { name: "Input corrected" })).click();
  await tab.sees(ACCOUNT);
});

uiTest("a redrive changes a refund only on request, and the next one starts from its input", async (tab) => {
  tab.expectedFailures = /status of 401|status of 409/;
  await fail(await startOrder("discount"));
  await signIn(tab, "executions/discount?tab=payloads");
  await tab.sees('"cents": 100', tab.group("input"));
  await tab.button("Redrive").click();
  await edit(tab, "100", "5");
  await tab.sees("its compensation would get other values", tab.region("Preview"));
  await tab.audit();
  await tab.dialog.getByLabel(OVERRIDE).check();
  await tab.sees("keep values from the old input", tab.region("Preview"));
  await tab.confirm("Redrive");
  await tab.sees('"cents": 5', tab.group("input"));

  await fail(await takeTask(client, "discount"));
  await tab.button("Redrive").click();
  await edit(tab, "old", "new");
  await tab.sees('"cents":5,"note":"","zip":"new"', tab.dialog);
  for (const text of ["", "null", "{"]) {
    await edit(tab, /.*/s, text);
    assert.ok(await tab.button("Redrive", tab.dialog).isDisabled());
  }
});

uiTest("a rerun takes a corrected input", async (tab) => {
  tab.expectedFailures = /status of 401|status of 4.*rerun/;
  await client.post("tasks/complete", { token: await startOrder("again"), output: null });
  await signIn(tab, "executions/again?unit=ship");
  await tab.button("Rerun from here").click();
  await tab.dialog.getByLabel("New execution id").fill("again-2");
  await edit(tab, "100", "5");
  await tab.sees("its compensation would get other values", tab.region("Preview"));
  assert.ok(await tab.button("Rerun", tab.dialog).isDisabled());
  await tab.dialog.getByLabel(OVERRIDE).check();
  await tab.sees("keep values from the old input", tab.region("Preview"));
  await tab.confirm("Rerun");
  assert.equal(await readInput("again-2"), (await readInput("again")).replace("100", "5"));
});

uiTest("a caller without the right to correct can only redrive", async (tab) => {
  tab.expectedFailures = /status of 401/;
  await fail(await startOrder("own"));
  await signIn(tab, "executions/own", READER_TOKEN);
  await tab.button("Redrive").click();
  await tab.dialog.waitFor();
  await tab.lacks("Correct the input");
  await tab.confirm("Redrive");
  await client.reaches("own", "SCHEDULED", "ship");
});
