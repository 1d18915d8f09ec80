// Stack traces, loops, narrow screens and copied commands.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { after } from "node:test";
import { promisify } from "node:util";
import type { Locator } from "playwright-core";
import { takeTask } from "./fixture/activation.ts";
import { MARKUP, openInvoice, suspendedPayout } from "./fixture/seed.ts";
import { startShop } from "./fixture/shop.ts";
import { eventually } from "./support/eventually.ts";
import { ORBIT } from "./support/node.ts";

const { client, uiTest, stop } = await startShop();
after(stop);

const version = "1.0.0";
const STACK = `Traceback (most recent call last):
  File "/app/shipping/carriers/labels.py", line 48, in print_label_for_parcel
    return printers[parcel.depot].send(label)
KeyError: '${MARKUP}'`;

/** True if the element's visible text is cut off at its right, or needs scrolling sideways. */
function isClipped(locator: Locator) {
  return locator.evaluate((element) => {
    const range = document.createRange();
    const texts = document.createTreeWalker(element, NodeFilter.SHOW_TEXT);
    let right = 0;
    while (texts.nextNode()) {
      if (texts.currentNode.parentElement?.closest(".visually-hidden")) continue;
      range.selectNodeContents(texts.currentNode);
      right = Math.max(right, range.getBoundingClientRect().right - 1);
    }
    for (let box: Element | null = element; box; box = box.parentElement) {
      if (getComputedStyle(box).overflowX !== "visible" && right > box.getBoundingClientRect().right) return true;
    }
    return right > innerWidth;
  });
}

async function runAgent(id: string, turns: number) {
  const steps = [
    { id: "ask_the_language_model", compute: "1" },
    { id: "tool", compute: "2", after: ["ask_the_language_model"] },
  ];
  const repeat = { until: `iteration >= ${turns}`, max: turns };
  await client.post("workflows", { name: id, version, steps: [{ id: "turn", repeat, steps }] });
  await client.start(id, id);
  await client.reaches(id, "COMPLETED");
}

uiTest("a stack trace has real lines, which fit into the widened panel", async (tab) => {
  await client.post("workflows", {
    name: "label",
    version,
    tasks: { print: { version } },
    steps: [{ id: "print", task: "print" }],
  });
  await client.start("label", "label-1");
  const error = { error_code: "UNHANDLED_ERROR", error_message: "KeyError", details: { stack: STACK } };
  await client.post("tasks/fail", {
    token: await takeTask(client, "print"),
    retryable: false,
    unknown: true,
    ...error,
  });
  await client.reaches("label-1", "FAILED");
  const trace = tab.page.getByRole("group", { name: /-stack$/ });
  await tab.open("executions/label-1?unit=print");
  assert.equal(await trace.innerText(), STACK);
  assert.ok(await isClipped(trace));
  await tab.sees("Outcome unknown", tab.timeline);
  await tab.button("Widen").click();
  assert.ok(!(await isClipped(trace)));
  await tab.page.setViewportSize({ width: 1280, height: 900 });
  assert.ok(!(await isClipped(tab.page.locator("[data-row]").getByText("print"))));
  await tab.audit();
  await tab.open("executions/label-1?tab=history");
  await tab.button("StepFailed").click();
  assert.equal(await trace.innerText(), STACK);
  await tab.open("executions/label-1?tab=payloads");
  assert.equal(await tab.group("error-stack").innerText(), STACK);
});

uiTest("the iterations of a loop are in order, with whole names", async (tab) => {
  await runAgent("agent", 2);
  await tab.open("executions/agent?unit=turn");
  for (const text of ["turn#2.", "ask_the_language_model"]) {
    assert.ok(!(await isClipped(tab.button("turn#2.ask_the_language_model").getByText(text))), text);
  }
  const turns = [1, 2].flatMap((n) => [`turn#${n}`, `turn#${n}.ask_the_language_model`, `turn#${n}.tool`]);
  assert.deepEqual(await tab.timelineKeys(), ["turn", ...turns]);
  await tab.audit();
  await tab.page.getByLabel("Group by step").check();
  await tab.button("Units of turn.tool").waitFor();
});

uiTest("the history filter finds events on all pages, and survives a reload", async (tab) => {
  await runAgent("chatty", 400);
  await tab.open("executions/chatty?tab=history");
  await tab.page.getByLabel("Filter events").fill("succeeded .TOOL");
  await tab.link("turn#50.tool").waitFor();
  await tab.lacks("ask_the_language_model");
  await tab.button("Next").click();
  await tab.link("turn#51.tool").waitFor();
  await tab.page.getByLabel("Filter events").fill("succeeded turn#399.");
  await tab.page.reload();
  await tab.sees("Found 2 events in 1–");
  await tab.audit();
});

uiTest("the timeline shows the whole badge of an unknown outcome", async (tab) => {
  const steps = [{ id: "charge", task: "charge", on_failure: "suspend" }];
  await client.post("workflows", { name: "lost", version, tasks: { charge: { version } }, steps });
  await client.start("lost", "lost-1");
  const token = await takeTask(client, "charge");
  await client.post("tasks/fail", { token, error_code: "RESET", retryable: false, unknown: true });
  await tab.open("executions/lost-1?unit=charge");
  for (const width of [1440, 1200, 375]) {
    await tab.page.setViewportSize({ width, height: 900 });
    assert.ok(!(await isClipped(tab.timeline.getByText("Outcome unknown"))), `${width} px`);
  }
});

uiTest("the key columns fit on a phone", async (tab) => {
  await suspendedPayout(client, "payout-of-the-first-quarter");
  await client.post("schedules", { schedule_id: "nightly-restock", workflow: "restock", interval: "24h" });
  await client.send("PUT", "limits/transfers", JSON.stringify({ task: "bank.transfer", concurrency: 5 }));
  const batch = { action: "delete", execution_ids: ["payout-of-the-first-quarter"], note: "Requested by the bank" };
  const { batch_id } = await client.post<{ batch_id: string }>("executions:batch", batch);
  await client.post("webhooks", { name: "supplier-deliveries", settings: { scheme: "github", workflow: "restock" } });
  await fetch(`${client.url}/hooks/supplier-deliveries`, { method: "POST", body: "{}" });
  const backup = await client.post<{ id: string }>("backups");
  // Only a complete backup has a restore point and a button.
  await eventually("the backup", async () => {
    const { backups } = await client.get<{ backups: { id: string; status: string }[] }>("backups");
    return backups.some(({ id, status }) => id === backup.id && status === "COMPLETE");
  });
  await tab.page.setViewportSize({ width: 375, height: 800 });
  for (const [route, name, column] of [
    ["executions", "Executions", "Why"],
    ["workflows", "Workflows", "Stuck"],
    ["queues", "Queues", "Waiting"],
    ["queues", "Workers", "Action"],
    ["schedules", "Schedules", "Next"],
    ["limits", "Limits", "Waiters"],
    ["cluster", "Nodes", "Disk used"],
    ["cluster", "Backups", "Last restore point"],
    ["webhooks", "Webhooks", "Action"],
    ["webhooks/supplier-deliveries", "Recent deliveries", "Details"],
    ["batches", "Batches", "Progress"],
    [`batches/${batch_id}`, "Failures", "Message"],
    ["executions/payout-of-the-first-quarter?tab=history", "Events", "Unit"],
  ]) {
    await tab.open(route);
    const table = tab.page.getByRole("table", { name });
    await table.getByRole("columnheader", { name: column }).waitFor();
    assert.ok(!(await isClipped(table.locator("thead"))), name);
  }
});

uiTest("copied commands work for ids that begin with a hyphen", async (tab) => {
  const run = async (verb: string) => {
    const command = await tab.page.getByText(new RegExp(`^orbit --address \\S+ ${verb} `)).innerText();
    return (await promisify(execFile)("sh", ["-c", command.replace("orbit", '"$0"'), ORBIT])).stdout;
  };
  await openInvoice(client, "-x1");
  await tab.open("executions/-x1?unit=payment&tab=queries");
  assert.match(await run("units"), /payment/);
  await tab.page.getByLabel("Expression").fill("-input.number");
  await tab.button("Evaluate").click();
  assert.match(await run("eval"), /-2041/);
  await tab.button("Cancel").click();
  await tab.dialog.getByLabel("Reason").fill("-twice");
  await tab.dialog.locator("[aria-busy=true]").waitFor({ state: "detached" });
  await run("cancel");
  await client.reaches("-x1", "CANCELLED");
});
