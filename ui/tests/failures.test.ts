// Missing data, nodes and quorums. The page says what happened, and keeps the user's place.
import assert from "node:assert/strict";
import { after, test, type TestContext } from "node:test";
import { deploy, openInvoice } from "./fixture/seed.ts";
import { launchBrowser, Tab } from "./support/browser.ts";
import { eventually } from "./support/eventually.ts";
import { Node } from "./support/node.ts";

const browser = await launchBrowser();
after(() => browser.close());

function start(t: TestContext, node = new Node()) {
  t.after(() => node.kill());
  return node.start();
}

/** Returns three nodes once each is a voter in every group. */
async function startCluster(t: TestContext) {
  const first = await start(t, new Node({ "cluster-shards": "1" }, "server"));
  await first.client.post("cluster/init");
  const flags = { "cluster-shards": "1", "cluster-seeds": first.peer };
  const others = [2, 3].map((n) => new Node({ ...flags, "node-name": `orbit-${n}` }, "server"));
  await Promise.all(others.map((node) => start(t, node)));
  for (const { client } of others) await client.get("health");
  await eventually("three voters", async () => {
    const { nodes } = await first.client.get<{ nodes: { answers: boolean }[] }>("cluster");
    const { moves } = await first.client.get<{ moves: { kind: string }[] }>("cluster/plan");
    return nodes.filter((node) => node.answers).length === 3 && moves.every((move) => move.kind === "lead");
  });
  return [first, ...others];
}

test("a node without a cluster, and then its empty pages, say what to do next", async (t) => {
  const { url, client } = await start(t, new Node({}, "server"));
  await Tab.use(browser, url, async (tab) => {
    // A request can fail while the node changes to the full API.
    tab.expectedFailures = /status of 400.*backups|net::ERR_.*caller/;
    const orbit = `orbit --address ${url}`;
    await tab.open("");
    await tab.sees(`${orbit} init`, tab.region("This node has no cluster yet"));
    await tab.audit();
    await client.post("cluster/init");
    await tab.shows("Overview");
    for (const [route, advice] of Object.entries({
      "": `${orbit} deploy hello.yaml`,
      executions: "and start it",
      workflows: `${orbit} deploy workflow.yaml`,
      queues: `${orbit} worker exec`,
      schedules: "No schedules yet",
      webhooks: "No webhooks yet",
      batches: "choose an action",
      cluster: "--backup-target",
    })) {
      await tab.open(route);
      await tab.sees(advice);
      await tab.audit();
    }
  });
});

test("a deleted execution keeps its last state, and its link then says that it is gone", async (t) => {
  const { url, client } = await start(t);
  await deploy(client);
  await openInvoice(client, "invoice-1");
  await Tab.use(browser, url, async (tab) => {
    tab.expectedFailures = /status of 404.*invoice-1/;
    await tab.open("executions/invoice-1");
    await tab.button("payment").waitFor();
    await client.post("executions/invoice-1/cancel");
    await client.reaches("invoice-1", "CANCELLED");
    await client.send("DELETE", "executions/invoice-1");
    await tab.sees("This execution has been deleted");
    await tab.button("payment").waitFor();
    assert.equal(await tab.button(/^(Cancel|Delete)$/).count(), 0);
    await tab.audit();
    await tab.page.reload();
    await tab.sees("Execution not found");
  });
});

test("a form survives a node that goes away and returns", async (t) => {
  const node = await start(t);
  await deploy(node.client);
  await openInvoice(node.client, "invoice-1");
  await Tab.use(browser, node.url, async (tab) => {
    tab.expectedFailures = /net::ERR_/;
    await tab.open("executions/invoice-1?unit=payment");
    await tab.sees("Times out", tab.region("Unit details"));
    await tab.button("Cancel").click();
    await tab.dialog.getByLabel("Reason").fill("Issued twice");
    await tab.sees("payment", tab.region("Preview"));
    await node.kill();
    await tab.button("Cancel execution").click();
    await tab.sees("The node cannot be reached", tab.dialog);
    await tab.sees("Showing data from");
    await tab.sees("Times out", tab.region("Unit details"));
    await node.start();
    await tab.lacks("Showing data from");
    assert.equal(await tab.dialog.getByLabel("Reason").inputValue(), "Issued twice");
    await tab.confirm("Cancel execution");
    await node.client.reaches("invoice-1", "CANCELLED");
  });
});

test("the overview does not say that all is well without a quorum, or while a node is missing", async (t) => {
  const [first, second, third] = await startCluster(t);
  await deploy(first.client);
  await openInvoice(first.client, "invoice-1");
  await Tab.use(browser, first.url, async (tab) => {
    await tab.open("?workflow=invoice");
    await tab.sees("Nothing needs an operator");
    await Promise.all([second.kill(), third.kill()]);
    await tab.sees("lost its quorum");
    await tab.sees("Showing data from");
    await tab.lacks("Nothing needs an operator");
    await tab.audit();
    await second.start();
    await tab.lacks("Showing data from");
    await tab.sees(/Nodes?\s+[\d, ]+did not respond/);
    await tab.lacks("Nothing needs an operator");
    assert.match(tab.page.url(), /workflow=invoice$/);
  });
});
