// Executions and workflows of durable functions.
import assert from "node:assert/strict";
import { after } from "node:test";
import { Activation } from "./fixture/activation.ts";
import { MARKUP } from "./fixture/seed.ts";
import { startShop } from "./fixture/shop.ts";

const { client, uiTest, stop } = await startShop();
after(stop);

const TOOL = `main.tool@k${"0a".repeat(16)}`;
const DIVERGENCE = `${"The code requested main.tool@1, but the history has main.model@1.\n".repeat(9)}${MARKUP}`;

/** Deploys a function and starts it. The workflow and the execution have its name. */
async function start(name: string) {
  const version = "1.0.0";
  await client.post("workflows", {
    name,
    version,
    signals: { approval: {} },
    functions: { [name]: { version, uses: { signals: ["approval"] } } },
    steps: [{ id: "main", function: name }],
    result: "${steps.main.output}",
  });
  await client.start(name, name);
}

/** Starts a function, and runs its first three steps. */
async function startAgent(name: string) {
  await start(name);
  const code = await Activation.take(client, name);
  await code.step("main.model@1", "agent.py:12", '"Refund my order"');
  await code.step(TOOL, "agent.py:20", MARKUP);
  await code.step("main.model@2", "agent.py:12", '"The order was lost"');
  return code;
}

function diverge({ token }: Activation) {
  return client.post("tasks/fail", {
    token,
    error_code: "FUNCTION_DIVERGED",
    error_message: DIVERGENCE,
    retryable: false,
  });
}

uiTest("added steps appear in order with their specs, and without activations", async (tab) => {
  const code = await startAgent("support");
  await tab.open("executions/support");
  await tab.sees(`inline · agent.py:20 · ${MARKUP}`, tab.timeline);
  const spec = { kind: "await", target: "approval", source: "agent.py:31" };
  await code.update({ action: "add", step: "main.review@1", spec }, { action: "park" });
  await tab.sees("await approval · agent.py:31", tab.timeline);
  assert.deepEqual(await tab.timelineKeys(), ["main", "main.model@1", TOOL, "main.model@2", "main.review@1"]);
  await tab.row(TOOL).click();
  for (const text of ["inline", "agent.py:20", MARKUP]) await tab.sees(text, tab.region("Unit details"));
  assert.equal(await tab.page.locator("[data-step]").count(), 0);
  await tab.audit();

  await tab.open("executions/support?tab=history");
  await tab.page.getByLabel("Filter events").fill("agent.py:20");
  await tab.sees("Found 1 event in");
  // The excerpt counts as a payload, which only the opened event has.
  await tab.button("StepAdded").click();
  await tab.sees(MARKUP);
});

uiTest("an agent's run reads as turns, with whole texts, its own frames and its published values", async (tab) => {
  await start("travel");
  const code = await Activation.take(client, "travel");
  const [model, book] = ["1", "2"].map((digit, index) => `main.${index ? "tool_book" : "model"}@k${digit.repeat(32)}`);
  const add = (step: string, label: string) => ({
    action: "add",
    step,
    label,
    spec: { kind: "inline", suspend: true },
  });
  const answer = `I will book it.\n${MARKUP}`;
  const [request] = await code.update(add(model, "turn 1"));
  await code.update({ action: "complete", token: request.token, payload: { parts: [{ content: answer }] } });
  await code.update({ action: "add", step: "main.progress@1", spec: { kind: "publish" }, payload: "booking" });
  const [{ token }] = await code.update(add(book, "turn 1, call 1"));
  const library = '  File "/venv/site-packages/ai/run.py", line 1, in run\n    tool()\n';
  const details = { stack: `${library.repeat(40)}  File "/app/travel.py", line 14, in book\n    send()\n` };
  const failure = { error_code: "LOST", error_message: DIVERGENCE, retryable: false, unknown: true, details };
  await client.post("tasks/fail", { token, ...failure });

  await tab.open("executions/travel");
  await tab.sees("The step main.tool_book (turn 1, call 1) is suspended with LOST.");
  assert.equal(await tab.group("Error of the function").innerText(), DIVERGENCE);
  await tab.sees("travel.py:14", tab.region("Explanation"));
  await tab.row(book).click();
  const titles = await tab.timeline.locator("[data-row]").allInnerTexts();
  assert.deepEqual(
    titles.map((title) => title.split("\n")[0]),
    ["main", "turn 1", "tool_book", "progress"],
  );
  await tab.sees("travel.py:14", tab.region("Unit details").getByRole("list", { name: /^Frames/ }));
  await tab.audit();
  await tab.row(model).click();
  assert.equal(await tab.group("Text of parts[0].content").innerText(), answer);
  await tab.open("executions/travel?tab=queries");
  assert.equal(await tab.group("progress").innerText(), '"booking"');
  await tab.audit();
});

uiTest("a long function opens at the step that waits, and has pages", async (tab) => {
  await start("long");
  const code = await Activation.take(client, "long");
  const add = (step: string, spec: object) => ({ action: "add", step, spec, payload: 1 });
  await code.update(...Array.from({ length: 250 }, (_, n) => add(`main.note@${n + 1}`, { kind: "value" })));
  await code.update(add("main.review@1", { kind: "await", target: "approval" }));
  await tab.open("executions/long");
  await tab.sees("await approval", tab.timeline);
  await tab.button("First").click();
  await tab.row("main.note@1").waitFor();
  assert.deepEqual((await tab.timelineKeys()).slice(1, 3), ["main.note@1", "main.note@2"]);
});

uiTest("a function without a worker shows in its execution, its workflow and the overview", async (tab) => {
  await start("unserved");
  await tab.open("executions/unserved");
  await tab.row("main.@1").waitFor();
  await tab.sees("No worker", tab.timeline);
  await tab.open("workflows/unserved");
  await tab.sees("1 of 1 stuck", tab.page.locator("[data-step=main]"));
  await tab.sees("approval", tab.page.getByRole("definition"));
  await tab.audit();
  await tab.open("?workflow=unserved");
  await tab.sees("Start your worker for the function unserved");
  await tab.lacks("YOUR_COMMAND");
});

uiTest("a divergence is shown in full, and the function can be redriven and resolved", async (tab) => {
  await diverge(await startAgent("changed"));
  await tab.open("executions/changed");
  assert.equal(await tab.group("Error of the function").innerText(), DIVERGENCE);
  await tab.sees("Suspended", tab.timeline);
  await tab.row("main.@1").waitFor();
  await tab.audit();
  await tab.button("Redrive").click();
  await tab.confirm("Redrive");
  const code = await Activation.take(client, "changed");
  await tab.lacks("FUNCTION_DIVERGED");
  await diverge(code);
  await tab.button("Resolve function").click();
  await tab.dialog.getByLabel("Output").fill("42");
  await tab.confirm("Resolve");
  assert.equal((await client.reaches("changed", "COMPLETED")).output, 42);
});

uiTest("a diverged function can be failed", async (tab) => {
  await diverge(await startAgent("abandoned"));
  await tab.open("executions/abandoned");
  await tab.button("Fail function").click();
  await tab.confirm("Fail");
  await client.reaches("abandoned", "FAILED");
});

uiTest("a rerun starts from an added step, and keeps the earlier ones", async (tab) => {
  await (await startAgent("done")).update({ action: "return", step: "main", payload: 1 });
  await client.reaches("done", "COMPLETED");
  await tab.open("executions/done");
  await tab.row("main.model@2").click();
  await tab.button("Rerun from here").click();
  await tab.sees("--from main.model@2", tab.dialog);
  await tab.dialog.getByLabel("From step").selectOption(TOOL);
  await tab.dialog.getByLabel("New execution id").fill("again");
  await tab.audit();
  await tab.confirm("Rerun");
  await tab.shows("again");
  await tab.sees("Refund my order", tab.timeline);
  const { units } = await client.state("again");
  assert.deepEqual([units["main.model@1"].status, units[TOOL]], ["SUCCEEDED", undefined]);
});
