// Replies to signals. Each test has a workflow and an execution of its own.
import { after } from "node:test";
import { Activation, takeTask } from "./fixture/activation.ts";
import { MARKUP } from "./fixture/seed.ts";
import { startShop } from "./fixture/shop.ts";
import { accessFlags, READER_TOKEN, signIn } from "./support/access.ts";
import type { Tab } from "./support/browser.ts";

const { client, uiTest, stop } = await startShop(accessFlags("own", ["read", "list", "signal"]));
after(stop);

const version = "1.0.0";
const signals = { say: {} };

async function startChat(name: string) {
  const steps = [
    { id: "message", await: { signal: "say" } },
    { id: "answer", task: name, reply_to: "message" },
  ];
  await client.post("workflows", { name, version, signals, tasks: { [name]: { version } }, steps });
  await client.start(name, name);
}

async function ask(tab: Tab, id: string) {
  tab.expectedFailures = /status of 401/;
  await signIn(tab, `executions/${id}`);
  await tab.button("Send signal").click();
  await tab.dialog.getByLabel("Wait for the reply").check();
  await tab.dialog.locator("[aria-busy=false]").waitFor();
  await tab.button("Send signal", tab.dialog).click();
  await tab.sees("Waiting for the reply");
}

uiTest("the dialog waits for a slow reply, and the history and the step name its wait", async (tab) => {
  await startChat("chat");
  await tab.page.route(
    /\/reply\?/,
    (route) =>
      route.continue({
        url: route
          .request()
          .url()
          .replace(/wait_ms=\d+/, "wait_ms=1"),
      }),
    { times: 1 },
  );
  await Promise.all([tab.page.waitForResponse(/\/reply\?/), ask(tab, "chat")]);
  await client.post("tasks/complete", { token: await takeTask(client, "chat"), output: MARKUP });
  await tab.sees(JSON.stringify(MARKUP), tab.group("reply"));
  await tab.audit();
  await tab.confirm("Close");
  await tab.open("executions/chat?tab=history&unit=answer");
  await tab.sees("reply to message");
  await tab.sees(/Replies to\s*message/, tab.region("Unit details"));
});

uiTest("the dialog says why there is no reply", async (tab) => {
  await startChat("mute");
  await ask(tab, "mute");
  const failure = { error_code: "NO_MODEL", error_message: MARKUP, retryable: false };
  await client.post("tasks/fail", { token: await takeTask(client, "mute"), ...failure });
  await tab.sees("got no reply", tab.dialog);
  await tab.sees("NO_MODEL", tab.dialog);
  await tab.sees(MARKUP, tab.dialog);
});

uiTest("a function replies", async (tab) => {
  const functions = { agent: { version, uses: { signals: ["say"] } } };
  await client.post("workflows", {
    name: "agent",
    version,
    signals,
    functions,
    steps: [{ id: "main", function: "agent" }],
  });
  await client.start("agent", "agent");
  const wait = { action: "add", step: "main.say@1", spec: { kind: "await", target: "say" } };
  const code = await Activation.take(client, "agent");
  await code.update(wait);
  await ask(tab, "agent");
  await code.update({
    action: "add",
    step: "main.reply@1",
    spec: { kind: "reply", target: wait.step },
    payload: false,
  });
  await tab.sees("false", tab.group("reply"));
  await tab.confirm("Close");
  await tab.sees("reply main.say@1", tab.timeline);
});

uiTest("a caller who may not query cannot wait for the reply", async (tab) => {
  tab.expectedFailures = /status of 401/;
  await startChat("own");
  await signIn(tab, "executions/own", READER_TOKEN);
  await tab.button("Send signal").click();
  await tab.dialog.waitFor();
  await tab.lacks("Wait for the reply");
  await tab.confirm("Send signal");
  await client.reaches("own", "SCHEDULED", "answer");
});
