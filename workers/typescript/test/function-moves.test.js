// Code changes in and around finished blocks.
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { codeDigest } from "../dist/src/functions/build-id.js";
import { check } from "../dist/src/functions/check.js";
import { Failure, signalRef } from "../dist/src/index.js";
import { Bank, eventOf, sharedNode } from "./function-support.js";
import { serve, version } from "./support.js";

const node = sharedNode();
const [go, stop, late] = [signalRef("go"), signalRef("stop"), { late: "run" }];
const nothing = async () => {};
const hang = (ctx, body) => () => body().then(() => ctx.sleep("rest", 86_400_000));
const loop = (ctx, body) =>
  ctx.repeat("block", 1, (number) => body(number).then(() => ({ done: number === 11, value: number + 1 })));
const refuse = () => Promise.reject(new Failure("REFUSED"));

const BLOCKS = {
  scope: (ctx, body) => ctx.scope("block", body),
  fanOut: (ctx, body) => Promise.all([0, 1, 2].map((n) => ctx.scope("block", n === 1 ? body : () => ctx.now()))),
  loop: (ctx, body) => loop(ctx, (n) => (n === 3 ? ctx.scope("inner", body) : ctx.now())),
  openLoop: (ctx, body) => loop(ctx, (n) => (n === 1 ? body() : n === 11 ? ctx.waitForSignal("go", go) : ctx.now())),
  failed: (ctx, body) => loop(ctx, (n) => (n === 2 ? body().then(refuse) : ctx.now())).catch(nothing),
  loser: (ctx, body) => ctx.race("block", { slow: hang(ctx, body), fast: () => ctx.waitForSignal("stop", stop) }),
  async cancelled(ctx, body) {
    const scope = ctx.scope("block", hang(ctx, body));
    await ctx.waitForSignal("stop", stop);
    scope.cancel();
    await scope.catch(nothing);
  },
};
const RESTS = { loser: "main.block@1.slow@1.rest@1", cancelled: "main.block@1.rest@1" };
let functions = 0;

/**
 * Charges 1 in a block, or runs `original`, and continues with changed code. A suspended run is redriven with `repair`.
 * Returns the verdict of `check`, and the ledger's calls.
 */
async function change(
  t,
  kind,
  changes,
  { original = { inside: (pay) => pay("charge", 1) }, repair, asTask, build } = {},
) {
  const [name, bank] = [`moves${functions++}`, new Bank()];
  const release = (worker, { block = BLOCKS[kind], inside = nothing, before, after, retired }) => {
    const task = worker.task(`${name}_charge`, { version }, bank.charge);
    return worker.function(name, { version, uses: [go, stop, task], retired }, async (_, ctx) => {
      const pay = (step, cents, options) =>
        asTask ? ctx.call(step, task, cents, options) : ctx.step(step, bank.charge, cents, options);
      await before?.(pay);
      await block(ctx, () => inside(pay), pay);
      if (kind !== "openLoop") await ctx.waitForSignal("go", go);
      await after?.(pay, ctx);
    });
  };
  const [first, second] = [node.worker(), node.worker()];
  const execution = await node.start(t, first, release(first, original));
  if (RESTS[kind]) await eventOf(execution, "StepAdded", RESTS[kind]).then(() => execution.signal("stop"));
  await eventOf(execution, "StepAdded", kind === "openLoop" ? "main.block@1#11.go@1" : "main.go@1");
  await execution.stopWorker();
  const { value } = await check(node.client, new Map([[`${name}()@${version}`, release(second, changes)]])).next();
  await execution.signal("go");
  if (build) {
    process.env.ORBIT_BUILD_ID = build;
    t.after(() => delete process.env.ORBIT_BUILD_ID);
  }
  const stopSecond = serve(t, second);
  for await (const { event } of execution.stream()) {
    if (event?.type !== "StepSuspended") continue;
    if (repair) {
      await stopSecond();
      const third = node.worker();
      release(third, repair);
      serve(t, third);
      await execution.redrive();
      await execution.result();
    }
    return { ...value, calls: bank.calls, error: event.error };
  }
  return { ...value, calls: bank.calls };
}

const MOVES = {
  "to the end": { after: (pay) => pay("charge", 1) },
  "to a later scope, renamed": { after: (pay, ctx) => ctx.scope("later", () => pay("bill", 2)) },
  "to the start, renamed": { before: (pay) => pay("bill", 2, late) },
};
const HARMLESS = {
  "unchanged code": (pay) => pay("charge", 1),
  "a declared rename": (pay) => pay("bill", 1, { was: "charge" }),
  "a declared new step": (pay) => pay("fee", 7, { late: "skip" }).then(() => pay("charge", 1)),
};

for (const kind of Object.keys(BLOCKS)) {
  for (const [title, move] of Object.entries(MOVES)) {
    test(`${kind}: a step that moves ${title} is not repeated`, async (t) => {
      const { calls, reason, error } = await change(t, kind, move);
      assert.deepEqual([calls, reason], [[1], `FUNCTION_DIVERGED: ${error?.message}`]);
      assert.match(reason, /charge@1, which was recorded at function-moves.test.js:\d+ in the finished block main.b/);
    });
  }
  for (const [title, inside] of Object.entries(HARMLESS)) {
    test(`${kind}: ${title} continues, with the same name outside`, async (t) => {
      const { calls, status, error } = await change(t, kind, { inside, after: (pay) => pay("charge", 1) });
      assert.deepEqual([error, calls, status], [undefined, [1, 1], "compatible"]);
    });
  }
}

for (const kind of ["scope", "loop"]) {
  test(`${kind}: a pending step that moves into the finished block suspends the run`, async (t) => {
    const reserve = (pay) => pay("reserve", 1);
    const original = { inside: reserve, after: (pay) => pay("charge", 2).then(() => pay("ship", 3)) };
    const moved = { inside: (pay) => reserve(pay).then(() => pay("charge", 2)), after: (pay) => pay("ship", 3) };
    const { calls, status, error } = await change(t, kind, moved, { original, repair: original });
    assert.deepEqual([calls, status], [[1, 2, 3], "incompatible"]);
    assert.match(error.message, /new step \S+charge@1 at function-moves.test.js:\d+ in the finished block main.block/);
  });
}

test("a pending step that moves before a changed one suspends the run", async (t) => {
  const inside = (pay) => pay("fee", 7).then(() => pay("charge", 2));
  const { calls, status, error } = await change(t, "scope", { inside });
  assert.deepEqual([calls, status, error?.code], [[1], "incompatible", "FUNCTION_DIVERGED"]);
});

test("a block that throws before its effect is a divergence", async (t) => {
  const inside = async (pay) => pay("charge", (await pay("fee", 7)).cents);
  const { calls, status, error } = await change(t, "scope", { inside, after: (pay) => pay("bill", 1) });
  assert.deepEqual([calls, status, error?.code], [[1], "incompatible", "FUNCTION_DIVERGED"]);
});

test("a retired step may be missing, but that of a retired block does not run elsewhere", async (t) => {
  const removed = await change(t, "scope", { retired: ["charge"], before: (pay) => pay("tip", 2, late) });
  assert.deepEqual([removed.error, removed.calls], [undefined, [1, 2]]);
  assert.equal((await change(t, "scope", { retired: ["charge"] })).status, "unchecked");
  const { calls, error } = await change(t, "scope", { block: nothing, retired: ["block"], ...MOVES["to the end"] });
  assert.deepEqual([calls, error?.code], [[1], "FUNCTION_DIVERGED"]);
});

for (const asTask of [false, true]) {
  test(`${asTask ? "a task" : "an inline step"} that a block has swapped is not repeated`, async (t) => {
    const inside = (pay) => pay("charge", 2);
    const after = (pay) => pay(asTask ? "bill" : "charge", 1);
    const { calls, error } = await change(t, "scope", { inside, after }, { asTask });
    assert.deepEqual([calls, error?.code], [[1], "FUNCTION_DIVERGED"]);
    const alone = await change(t, "scope", { inside, before: (pay) => pay("tip", 3, late), after: inside }, { asTask });
    assert.deepEqual([alone.error, alone.calls], [undefined, [1, 3, 2]]);
  });
}

for (const [title, block] of Object.entries({ scope: BLOCKS.scope, function: (_, body) => body() })) {
  test(`${title}: a call that "was" has replaced is not repeated`, async (t) => {
    const original = { block, inside: (pay) => pay("charge", 1) };
    const renamed = { block, inside: (pay) => pay("fee", 2, { was: "charge" }) };
    const [moved, repair] = [1, 3].map((cents) => ({ ...renamed, after: (pay) => pay("fee", cents) }));
    const { calls, status, error } = await change(t, title, moved, { original, repair });
    assert.deepEqual([calls, status, error?.code], [[1, 3], "unchecked", "FUNCTION_DIVERGED"]);
  });
}

test("a retired block without a wait allows a new wait", async (t) => {
  const after = (pay, ctx) =>
    ctx
      .waitForSignal("stop", stop, { timeout: 1 })
      .catch(nothing)
      .then(() => pay("tip", 2));
  assert.deepEqual((await change(t, "scope", { block: nothing, retired: ["block"], after })).calls, [1, 2]);
});

/** Runs the body for 1 to 3. `seen` is an outer variable with the numbers so far. */
const iterations = (body) => (ctx, _, pay) => {
  const seen = [];
  return ctx.repeat("block", 1, async (number) => {
    seen.push(number);
    await body(pay, number, seen);
    return { done: number === 3, value: number + 1 };
  });
};
const keyedScopes = (body) => async (ctx, _, pay) => {
  for (const key of [1, 2, 3]) await ctx.scope("block", async () => body(pay, key), { key });
};
const chargeEach = (pay, n) => pay("charge", n);

for (const [title, blocks] of Object.entries({ iterations, keyedScopes })) {
  const original = { block: blocks(chargeEach) };
  test(`${title}: a new build finds a move out of an older block`, async (t) => {
    const block = blocks((pay, n) => n > 1 && pay("charge", n));
    const { calls, status, error } = await change(
      t,
      title,
      { block, ...MOVES["to the end"] },
      { original, build: "2" },
    );
    assert.deepEqual([calls, status, error?.code], [[1, 2, 3], "incompatible", "FUNCTION_DIVERGED"]);
  });

  test(`${title}: the call of any retired block is refused`, async (t) => {
    const moved = { block: nothing, retired: ["block"], after: (pay) => pay("bill", 1) };
    const repair = { block: nothing, retired: ["block", "charge"], after: (pay) => pay("tip", 4) };
    const { calls, error } = await change(t, title, moved, { original, repair, asTask: true });
    assert.deepEqual([calls, error?.code], [[1, 2, 3, 4], "FUNCTION_DIVERGED"]);
  });
}

test("the target of a single retired block continues with another input", async (t) => {
  const changes = { block: nothing, retired: ["block"], after: (pay) => pay("tip", 2) };
  assert.deepEqual((await change(t, "scope", changes, { asTask: true })).calls, [1, 2]);
});

test("check enters blocks without steps", async (t) => {
  const original = { block: iterations((pay, n, seen) => (n === 3 || seen.length === 2) && pay("charge", n)) };
  assert.equal((await change(t, "loop", original, { original })).status, "compatible");
});

test("a changed key refuses only the same call", async (t) => {
  const [original, changed] = [1, 2].map((key) => ({ block: iterations((pay, n) => pay("charge", n, { key })) }));
  const run = (cents) => change(t, "loop", { ...changed, after: (pay) => pay("charge", cents) }, { original });
  assert.deepEqual((await run(4)).calls, [1, 2, 3, 4]);
  assert.deepEqual((await run(3)).calls, [1, 2, 3]);
});

const OUTER_READS = {
  index: iterations((pay, n, seen) => pay("charge", seen[n - 1].valueOf())),
  count: iterations((pay, n, seen) => seen.length === n && pay("charge", n)),
};
for (const [title, block] of Object.entries(OUTER_READS)) {
  test(`an unchanged loop with an outer variable (${title}) continues`, async (t) => {
    const original = { block, after: (pay) => pay("charge", 3) };
    const { calls, error } = await change(t, "loop", original, { original });
    assert.deepEqual([calls, error], [[1, 2, 3, 3], undefined]);
  });
}

test("the build id follows the sources of the package, but not its location or data", (t) => {
  const digest = (changes) => {
    const root = mkdtempSync(join(tmpdir(), "orbit-build-"));
    t.after(() => rmSync(root, { recursive: true }));
    for (const [path, text] of Object.entries({
      "package.json": "{}",
      "app/main.js": "",
      "lib/pay.ts": "",
      ...changes,
    })) {
      mkdirSync(dirname(join(root, path)), { recursive: true });
      writeFileSync(join(root, path), text);
    }
    return codeDigest("", join(root, "app/main.js"));
  };
  assert.equal(digest(), digest({ "worker.log": "1" }));
  assert.notEqual(digest(), digest({ "lib/pay.ts": "1" }));
  assert.notEqual(digest(), digest({ "package-lock.json": "1" }));
  assert.notEqual(codeDigest("", "[eval]"), codeDigest("", "[eval]"));
});
