// The analysis of source text, for TypeScript that Node.js runs directly and for recent JavaScript.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { functionAt } from "../dist/src/functions/source-syntax.js";
import {
  branchMayStoreSignal,
  helperMayChangeOuterState,
  writesOuterVariable,
} from "../dist/src/functions/source-text.js";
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

for (const [statement, mayStore] of [
  ["({ payload: job } = value)", true],
  ["[job] = value", true],
  ["({ a: { b: job } } = value)", true],
  ["for (job of value);", true],
  ["for ([job] of value);", true],
  ["job = value; value.map((job) => job)", true],
  ["{ let job; } job = value", true],
  ["flags |= value", true],
  ["flags <<= value", true],
  ["++state.count", true],
  ["jobs[ids[0]] = value", true],
  ["(first ?? second).job = value", true],
  ["(first ?? second).put(value)", true],
  ["(first ?? second)(value)", true],
  ["const box = { jobs }; box.jobs.push(value)", true],
  ["let box; box = value ? first : second; box.put(value)", true],
  ["Object.values(boxes).forEach((box) => box.put(value))", true],
  ["[value].forEach(store)", true],
  ["Reflect.set(box, 0, value)", true],
  ["Object.defineProperty(box, 0, { value })", true],
  ["new Entry(value)", true],
  ["value.text = `${(job = value)}`", true],
  ["tag`${value}`", true],
  ["const { id, payload: job } = value; let size = 0; size += job.length", false],
  ["let id, job; [id, job] = value", false],
  ["const jobs = []; for (const job of value) jobs.push(job.trim())", false],
  ["value.text = `${value.id}`", false],
  ["if (value.id <= 1 || value.id !== 2) throw new Refusal(value)", false],
  ["ctx.log.info(JSON.stringify(value.map((it) => it.id).sort()))", false],
]) {
  test(`only code that is understood cannot store a signal: ${statement}`, () => {
    const code = `async (ctx, state) => { const value = await ctx.waitForSignal("job", signal); ${statement}; }`;
    assert.equal(branchMayStoreSignal(code, []), mayStore);
  });
}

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
