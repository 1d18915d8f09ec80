import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { test } from "node:test";
import { launch, startNode, tempDir } from "./support.js";

test("the README's examples and a CommonJS program type-check and run with the packed SDK", async (t) => {
  const node = await startNode();
  t.after(() => node.stop());
  const options = { cwd: tempDir(), env: { ...process.env, ORBIT_ADDRESSES: node.address } };
  const exec = (command, ...args) => execFileSync(command, args, { ...options, encoding: "utf8" }).trim();

  writeFileSync(join(options.cwd, "package.json"), "{}");
  const archive = exec("npm", "pack", "--silent", "--ignore-scripts", resolve("."));
  const { packages } = JSON.parse(readFileSync("package-lock.json", "utf8"));
  const extras = ["zod", "@types/node"].map((name) => `${name}@${packages[`node_modules/${name}`].version}`);
  exec("npm", "install", "--prefer-offline", "--no-audit", "--ignore-scripts", `./${archive}`, ...extras);
  const guides = readFileSync("README.md", "utf8") + readFileSync("FUNCTIONS.md", "utf8");
  const examples = [...guides.matchAll(/```ts\n\/\/ (\S+)\n(.*?)```/gs)];
  for (const [, name, code] of examples) writeFileSync(join(options.cwd, name), code);

  const flags = ["--noEmit", "--strict", "--checkJs", "--skipLibCheck", "--module", "nodenext"];
  exec(resolve("node_modules/.bin/tsc"), ...flags, ...examples.map(([, name]) => name));
  exec(process.execPath, "double.test.mjs");
  exec(process.execPath, "workflow.test.mjs");
  exec(process.execPath, "greet.test.mjs");
  const worker = launch(process.execPath, ["worker.mjs"], options);
  t.after(() => worker.stop());
  assert.equal(exec(process.execPath, "start.mjs"), "charged 4500");
  assert.equal(await worker.stop("SIGINT"), 0);

  assert.equal(JSON.parse(exec("node_modules/.bin/orbit-functions", "export", "greet.mjs")).input.type, "string");
  const greeter = launch(process.execPath, ["greet.mjs"], options);
  t.after(() => greeter.stop());
  assert.equal(String(await once(greeter.stdout, "data")), "Hello, Ada!\n");
  assert.equal(await greeter.stop("SIGINT"), 0);

  cpSync("test/commonjs", options.cwd, { recursive: true });
  const generate = ["node_modules/.bin/orbit-types", ["contracts.yaml", "--out", "tasks.ts"]];
  assert.throws(() => execFileSync(...generate, { ...options, stdio: "pipe" }), /npm install --save-dev/);
  // NODE_PATH stands in for installing the optional peer dependencies.
  execFileSync(...generate, { ...options, env: { ...process.env, NODE_PATH: resolve("node_modules") } });
  const commonjs = ["--strict", "--skipLibCheck", "--module", "commonjs", "--target", "es2022"];
  exec(resolve("node_modules/.bin/tsc"), ...commonjs, "app.ts", "functions.ts");
  assert.equal(exec(process.execPath, "app.js"), 'OrbitService {"charge":5}');
});
