import assert from "node:assert/strict";
import { once } from "node:events";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { Client, Worker } from "orbit-sdk";
import { proxyFor } from "../dist/src/proxy.js";
import { RemoteToken } from "../dist/src/session/remote-token.js";
import { Session } from "../dist/src/session/session.js";
import { errorPage, mockNode } from "./mock-node.js";
import { deferred, logger, serve, tempDir, version } from "./support.js";

const tokens = (node) => node.requests.map(([, token]) => token);

function connect(t, addresses, options) {
  const client = new Client(addresses, options);
  t.after(() => client.close());
  return client;
}

function idleWorker(addresses, options) {
  const worker = new Worker(addresses, { logger, ...options });
  worker.task("task", { version }, () => 1);
  return worker;
}

async function closedPort(t) {
  const { address, server } = await errorPage(t, 500);
  await new Promise((resolve) => server.close(resolve));
  return address;
}

function setEnv(t, name, value) {
  const before = process.env;
  process.env = { ...before, grpc_proxy: "", https_proxy: "", no_proxy: "", no_grpc_proxy: "", [name]: value };
  t.after(() => (process.env = before));
}

test("a client retries once, and only with a changed token", async (t) => {
  const node = await mockNode(t, (token) => token !== "good" && "UNAUTHENTICATED");
  const supply = ["old", "good", "a", "b", "same", "same"];
  const execution = connect(t, node.address, { token: async () => supply.shift() }).execution("e");
  await execution.delete();
  await assert.rejects(execution.pause(), { code: "UNAUTHENTICATED" });
  await assert.rejects(execution.pause(), { code: "UNAUTHENTICATED" });
  assert.deepEqual(tokens(node), ["old", "good", "a", "b", "same"]);
});

test("the last token stays while its file is empty or missing", async (t) => {
  const [node, tokenFile] = [await mockNode(t), join(tempDir(), "token")];
  const execution = connect(t, node.address, { tokenFile }).execution("e");
  await assert.rejects(execution.pause(), { code: "ENOENT" });
  await assert.rejects(idleWorker(node.address, { tokenFile }).run(), /ENOENT/);
  for (const content of ["one\n", "", undefined, "two"]) {
    if (content === undefined) rmSync(tokenFile);
    else writeFileSync(tokenFile, content);
    await execution.pause();
  }
  assert.deepEqual(tokens(node), ["one", "one", "one", "two"]);
});

test("a token function that hangs does not prevent an abort", async (t) => {
  const client = connect(t, (await mockNode(t)).address, { token: () => new Promise(() => {}) });
  const pausing = client.execution("e").pause();
  client.close();
  await assert.rejects(pausing, /client is closed/);
});

test("a worker survives each rotation, and stops when its token stays wrong", async (t) => {
  let [current, valid] = ["stale", "first"];
  const node = await mockNode(t, (token) => {
    current = valid ?? current;
    return token !== valid && "UNAUTHENTICATED";
  });
  const stopped = assert.rejects(idleWorker(node.address, { token: () => current }).run(), { code: "UNAUTHENTICATED" });
  for (const next of ["second", undefined]) {
    await node.next("slots");
    valid = next;
    node.disconnect();
  }
  await stopped;
  assert.deepEqual([...new Set(tokens(node))], ["stale", "first", "second"]);
});

test("a blocked token function falls back to the last token, unless that was rejected", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const remote = new RemoteToken(() => {});
  remote.onReply({ token: "last" });
  const first = remote.read();
  remote.invalidate("last");
  const second = remote.read();
  t.mock.timers.tick(1_000);
  assert.equal(await first, "last");
  remote.onReply({ id: 1, token: "new" });
  assert.equal(await second, "new");
});

test("workers start at different addresses", async (t) => {
  const addresses = [(await mockNode(t)).address, (await mockNode(t)).address];
  const chosen = new Set();
  for (let workers = 0; workers < 64 && chosen.size < 2; workers++) {
    const events = { connected: deferred(), stopped: deferred() };
    const config = { addresses, connection: {}, id: "w", slots: 1, contracts: [] };
    const session = new Session(config, (event) => events[event.type]?.resolve(event));
    chosen.add((await events.connected.promise).address);
    session.handle({ type: "stop", graceMs: 0 });
    await events.stopped.promise;
  }
  assert.equal(chosen.size, 2);
});

for (const status of [401, 500]) {
  test(`a proxy's ${status} page is retried`, async (t) => {
    const [proxy, node] = [await errorPage(t, status), await mockNode(t)];
    await connect(t, [proxy.address, node.address]).execution("e").pause();
    const stop = serve(t, idleWorker(proxy.address));
    for (let hellos = 0; hellos < 2; hellos++) await once(proxy.server, "request");
    await stop();
  });
}

test("an unsafe write is retried only if it had no effect", async (t) => {
  const codes = ["NO_LEADER", "OUTCOME_UNKNOWN", "OUTCOME_UNKNOWN", "OUTCOME_UNKNOWN", "OUTCOME_UNKNOWN"];
  const node = await mockNode(t, () => codes.shift());
  const client = connect(t, node.address);
  await assert.rejects(client.execution("e").redrive(), { code: "OUTCOME_UNKNOWN" });
  await assert.rejects(client.execution("e").delete(), { code: "OUTCOME_UNKNOWN" });
  await assert.rejects(client.stub.startBatch({}), { code: "OUTCOME_UNKNOWN" });
  await client.stub.getBatch({});
  assert.equal(node.requests.length, 6);

  await connect(t, [await closedPort(t), node.address]).stub.startBatch({});
  const behindProxy = connect(t, [(await errorPage(t, 502)).address, node.address]);
  await assert.rejects(behindProxy.stub.startBatch({}), { code: "UNAVAILABLE" });
});

test("loopback is reached directly despite http_proxy", async (t) => {
  setEnv(t, "http_proxy", `http://${await closedPort(t)}`);
  await connect(t, (await mockNode(t)).address, { retryForMs: 0 }).stub.getBatch({});
  const env = { http_proxy: "http://proxy:1" };
  for (const host of ["localhost", "a.localhost", "127.1.2.3", "[::1]"]) assert.ok(!proxyFor(`${host}:1`, env));
  for (const host of ["notlocalhost", "192.0.2.1", "[::2]"]) assert.match(proxyFor(`${host}:1`, env), /^http_proxy/);
});

test("a connection error names the proxy without its credentials", async (t) => {
  const proxy = await closedPort(t);
  setEnv(t, "grpc_proxy", `http://user:secret@${proxy}`);
  const client = connect(t, (await mockNode(t)).address, { retryForMs: 0 });
  const { message } = await client.stub.getBatch({}).catch((error) => error);
  assert.ok(message.includes(`grpc_proxy names the proxy ${proxy}`) && !message.includes("secret"), message);
});

test("a call interceptor wraps all retries and can change the request", async (t) => {
  const codes = ["NO_LEADER"];
  const node = await mockNode(t, () => codes.shift());
  const append = (suffix) => ({
    call: ({ request, ...call }, next) =>
      next({ ...call, request: { ...request, executionId: request.executionId + suffix } }),
  });
  const client = connect(t, node.address, { interceptors: [append("a"), {}, append("b")] });
  await client.execution("e").pause();
  const ids = node.requests.map(([, , request]) => request.executionId);
  assert.deepEqual(ids, ["eab", "eab"]);
});
