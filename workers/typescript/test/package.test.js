import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { test } from "node:test";
import { launch, startNode, tempDir } from "./support.js";

test("the README's examples type-check and run in an empty project with the packed SDK", async (t) => {
  const node = await startNode();
  t.after(() => node.stop());
  const options = { cwd: tempDir(), env: { ...process.env, ORBIT_ADDRESSES: node.address } };
  const exec = (command, ...args) => execFileSync(command, args, { ...options, encoding: "utf8" }).trim();

  writeFileSync(join(options.cwd, "package.json"), "{}");
  const archive = exec("npm", "pack", "--silent", "--ignore-scripts", resolve("."));
  const { packages } = JSON.parse(readFileSync("package-lock.json", "utf8"));
  const extras = ["zod", "@types/node"].map((name) => `${name}@${packages[`node_modules/${name}`].version}`);
  exec("npm", "install", "--prefer-offline", "--no-audit", "--ignore-scripts", `./${archive}`, ...extras);
  const examples = [...readFileSync("README.md", "utf8").matchAll(/```ts\n\/\/ (\S+)\n(.*?)```/gs)];
  for (const [, name, code] of examples) writeFileSync(join(options.cwd, name), code);

  const flags = ["--noEmit", "--strict", "--checkJs", "--skipLibCheck", "--module", "nodenext"];
  exec(resolve("node_modules/.bin/tsc"), ...flags, ...examples.map(([, name]) => name));
  exec(process.execPath, "double.test.mjs");
  const worker = launch(process.execPath, ["worker.mjs"], options);
  t.after(() => worker.stop());
  assert.equal(exec(process.execPath, "start.mjs"), "charged 4500");
  assert.equal(await worker.stop("SIGINT"), 0);
});
