import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createSecureServer } from "node:http2";
import { join } from "node:path";
import { after, test } from "node:test";
import { Client, Worker } from "orbit-sdk";
import { logger, oneStep, orbit, serve, startNode, tempDir, version } from "./support.js";

const dir = tempDir();
const token = execFileSync(orbit, ["token", "new"], { encoding: "utf8" });
const tokenFile = join(dir, "token");
writeFileSync(tokenFile, token);
writeFileSync(join(dir, "callers.toml"), '[[worker]]\nid = "shop"\nclient_cert = "shop"\ntasks = ["certificate"]');
execFileSync(orbit, ["tls", "dev", "--client=shop", dir]);
const [ca, cert, key] = ["ca", "shop", "shop-key"].map((name) => readFileSync(join(dir, `${name}.pem`)));
const tlsFlags = ["--tls-cert=node.pem", "--tls-key=node-key.pem", "--tls-ca=ca.pem"];
const authFlags = ["--auth-admin-token-file=token", "--auth-callers-file=callers.toml", "--auth-client-ca=ca.pem"];
const node = await startNode([...tlsFlags, ...authFlags], dir);
const address = node.address.replace("127.0.0.1", "localhost");
const client = new Client(address, { tls: { ca }, token });
after(() => {
  client.close();
  return node.stop();
});

function echoWorker(name, options) {
  const worker = new Worker(address, { id: "shop", logger, ...options });
  worker.task(name, { version }, (value) => value);
  return worker;
}

const credentials = { token: { tls: { ca }, tokenFile }, certificate: { tls: { ca, cert, key } } };
for (const [name, options] of Object.entries(credentials)) {
  test(`a worker authenticates with a ${name}`, async (t) => {
    await client.deploy(oneStep(name));
    serve(t, echoWorker(name, options));
    assert.equal(await (await client.start(name, { value: 7 })).result(), 7);
  });
}

test("a worker and a client reach a node by its IP address", async (t) => {
  const direct = new Client(node.address, { tls: { ca }, token });
  t.after(() => direct.close());
  await direct.deploy(oneStep("address"));
  const worker = new Worker(node.address, { logger, tls: { ca }, token });
  worker.task("address", { version }, (value) => value);
  serve(t, worker);
  assert.equal(await (await direct.start("address", { value: 7 })).result(), 7);
});

test("a certificate that does not list the IP address is refused", async (t) => {
  const [nodeCert, nodeKey] = ["node", "node-key"].map((name) => readFileSync(join(dir, `${name}.pem`)));
  const server = createSecureServer({ cert: nodeCert, key: nodeKey }).listen(0, "127.0.0.2");
  t.after(() => server.close());
  await once(server, "listening");
  const misdirected = new Client(`127.0.0.2:${server.address().port}`, { tls: { ca }, token, retryForMs: 0 });
  t.after(() => misdirected.close());
  await assert.rejects(misdirected.start("token"), { code: "UNAVAILABLE", message: /127.0.0.2 is not in the cert/ });
});

test("a wrong token stops the worker", async () => {
  await assert.rejects(echoWorker("token", { tls: { ca }, token: "wrong" }).run(), { code: "UNAUTHENTICATED" });
});

test("a node with an untrusted certificate is refused", async (t) => {
  const untrusting = new Client(address, { tls: {}, token, retryForMs: 0 });
  t.after(() => untrusting.close());
  await assert.rejects(untrusting.start("token"), { code: "UNAVAILABLE", message: /certificate/ });
});
