import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { test } from "node:test";
import { DevNode } from "orbit-sdk/testing";
import { worker } from "./worker.ts";

await test("a confirmed user keeps the account", { timeout: 60_000 }, async (t) => {
  const node = await DevNode.start();
  t.after(() => node.stop());
  await node.client.deploy(await readFile("workflows/signup.yaml", "utf8"));
  node.run(worker);
  const signup = await node.client.start("signup", { email: "ann@example.com" });
  await signup.signal("confirm");
  assert.deepEqual(await signup.result(), { account: "user:ann@example.com" });
});
