// The analysis of source text, for TypeScript that Node.js runs directly and for recent JavaScript.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { functionAt, helperMayChangeOuterState, writesOuterVariable } from "../dist/src/functions/source-text.js";
import { tempDir } from "./support.js";

function writeModule(source) {
  const file = join(tempDir(), "module.mts");
  writeFileSync(file, source);
  return file;
}

for (const [body, writes] of [
  ["const total: Cents = await ctx.now(); return { total };", false],
  ['await ctx.step<Cents>("pay", () => { calls++; });', false],
  ["let n: Cents = 0; const [first] = await ctx.now(); return ++n + first;", false],
  ["total = await ctx.now();", true],
  ["(cart as Cart).items.push(await ctx.now());", true],
  ["carts![id] = await ctx.now();", true],
  ["counts[await ctx.now()]!++;", true],
]) {
  test(`types do not change the verdict on a helper: ${body}`, () => {
    const file = writeModule(`async function helper<T>(ctx: Context): Promise<{ total: T }> { ${body} }`);
    const text = functionAt(`${file}:1:1`);
    assert.deepEqual([writesOuterVariable(text), helperMayChangeOuterState(text)], [writes, writes]);
  });
}

test("`using` declares a variable, and `getOrInsert` changes a map", () => {
  assert.ok(!writesOuterVariable("async () => { using stack = new DisposableStack(); await using file = open() }"));
  assert.ok(writesOuterVariable("() => { usingCard = true }"));
  assert.ok(writesOuterVariable("(id) => carts.getOrInsert(id, [])"));
  assert.ok(writesOuterVariable("(id) => carts.getOrInsertComputed(id, load)"));
});

test("orbit-functions loads a TypeScript module, or says how to compile it", () => {
  const load = (declaration) => {
    const file = writeModule(`import { Worker } from "${import.meta.resolve("orbit-sdk")}";
      ${declaration}
      new Worker("127.0.0.1:1").function("typed", { version: "1.0.0" }, (size: Size) => size);`);
    return spawnSync(process.execPath, ["dist/src/functions/cli.js", "export", file], { encoding: "utf8" });
  };
  assert.equal(JSON.parse(load("type Size = number;").stdout).name, "typed");
  assert.match(load("enum Size { Small }").stderr, /name the compiled file/);
});
