import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { z } from "zod";
import { FunctionHistory } from "../dist/src/functions/history.js";
import { stepId } from "../dist/src/functions/names.js";
import { parentOf } from "../dist/src/functions/protocol.js";
import { Replay } from "../dist/src/functions/replay.js";
import { runTurn } from "../dist/src/functions/scheduler.js";
import { branchMayStoreSignal, mayChangeOuterState, writesOuterVariable } from "../dist/src/functions/source-text.js";
import { digestOf, hash } from "../dist/src/functions/spec.js";
import { signalRef } from "../dist/src/index.js";
import { deferred, logger } from "./support.js";

const invocation = { executionId: "e", run: 1, path: "main", input: "null", seed: "seed", maxPayloadBytes: 1_000 };
const body = () => assert.fail("no body runs without a node");

async function settle(replay) {
  while (replay.hasTurn) await new Promise((resolve) => runTurn(replay, resolve));
  return replay;
}

function replay(handler, records = [], log = logger) {
  return settle(new Replay({ name: "f", handler }, invocation, records, { logger: log, parkAfterMs: 1_000 }));
}

/** The journal of code whose steps all succeed with null. */
async function record(handler) {
  const [live, records] = [await replay(handler), []];
  while (!live.hasEnded) {
    for (const { step, spec } of live.entries.splice(0)) {
      records.push({ step, spec, seq: records.length + 1 });
      live.receive(records.at(-1));
    }
    await settle(live);
  }
  return records;
}

function randomSource(seed) {
  let count = 0;
  return (below) => parseInt(hash(`${seed}/${count++}`).slice(0, 8), 16) % below;
}

/** Concurrent code in which each input depends on the order of all earlier results of its scope. */
function program(random, depth) {
  const name = `s${random(3)}`;
  if (depth === 0) {
    const ticks = random(4);
    return async (ctx, seen) => {
      const value = await ctx.step(name, body, [seen, ctx.random(name)]).catch(({ code }) => code);
      for (let tick = 0; tick < ticks; tick++) await null;
      seen.push(value);
    };
  }
  const [a, b] = [program(random, depth - 1), program(random, random(depth))];
  const isolated = (ctx, own = []) => a(ctx, own).then(() => hash(own.join()));
  const iterate = (ctx) => async (state, n) => ({ done: n === 3, value: await isolated(ctx, [state]) });
  return [
    (ctx, seen) => a(ctx, seen).then(() => b(ctx, seen)),
    (ctx, seen) => Promise.all([a(ctx, seen), b(ctx, seen)]),
    (ctx, seen) => Promise.race([a(ctx, seen), b(ctx, seen)]),
    (ctx, seen) => Promise.all([ctx.scope(name, () => isolated(ctx)).then((value) => seen.push(value)), b(ctx, seen)]),
    (ctx, seen) => Promise.all([ctx.repeat(name, "", iterate(ctx)).then((value) => seen.push(value)), b(ctx, seen)]),
  ][random(5)];
}

/** Resolves open steps in a seeded order, and returns all entries. */
async function simulate(seed, shouldRestart) {
  const random = randomSource(seed);
  const code = program(random, 4);
  const handler = (_, ctx, seen = []) => code(ctx, seen).then(() => seen);
  const [history, entries, open] = [new FunctionHistory(), new Map(), new Map()];
  history.add({ type: "StepScheduled", step: "main.@1", queue: {} });
  for (let live = await replay(handler), seq = 1; ;) {
    assert.equal(live.failure, undefined, `SEED=${seed} repeats this: ${live.failure?.errorMessage}`);
    assert.equal(live.unverified, undefined, `SEED=${seed} repeats this`);
    for (const { action, step, spec, payload } of live.entries.splice(0)) {
      if (action === "return" && entries.get(action + step) === payload) continue;
      entries.set(action + step, payload ?? JSON.parse(spec).digest);
      if (spec) history.add({ type: "StepAdded", step, spec: JSON.parse(spec) });
      for (const key of open.keys()) if (key.startsWith(`${step}.`)) open.delete(key);
      if (payload || spec.includes("inline")) open.set(step, payload && JSON.parse(payload));
    }
    if (live.hasEnded) return entries;
    for (let batch = 1 + random(3); batch > 0 && open.size > 0; batch--, seq++) {
      const [step, output = seq] = [...open].sort()[random(open.size)];
      const error = output === seq && random(5) === 0 ? { code: `E${seq}` } : undefined;
      open.delete(step);
      if (output.done && /#\d+$/.test(step)) open.set(parentOf(step), output);
      history.add({ type: error ? "StepFailed" : "StepSucceeded", step, seq, output, error });
      live.receive({ step, seq, payload: JSON.stringify(output), error });
    }
    live = await (shouldRestart ? replay(handler, history.openFunctions()[0].records.reverse()) : settle(live));
  }
}

test("random concurrent code adds the same steps whether or not it is replayed after every batch", async () => {
  for (const seed of process.env.SEED ? [process.env.SEED] : Array(80).keys()) {
    assert.deepEqual(await simulate(seed, true), await simulate(seed, false), `SEED=${seed} repeats this`);
  }
});

function addForever(ctx) {
  for (;;) ctx.sleep("a", 1);
}

for (const [message, code] of [
  [/for something that is not a step/, () => setImmediate()],
  [/main.a@1 at replay.test.js:\d+ was never awaited/, (ctx) => void ctx.step("a", body)],
  [/the key "7" is repeated/, (ctx) => Promise.all([7, "7"].map((key) => ctx.sleep("a", 1, { key })))],
  [/its input is not JSON/, (ctx) => ctx.step("a", body, new Map())],
  [/its result is not JSON/, () => NaN],
  [/its result has 1002 bytes/, (ctx) => ctx.scope("a", () => "x".repeat(1_000))],
  [/name must be a text/, (ctx) => ctx.step("", body)],
  [/the body must be a function/, (ctx) => ctx.step("a", Promise.resolve())],
  [/unknown option "attempts"/, (ctx) => ctx.step("a", body, null, { retry: { attempts: 1 } })],
  [/the duration must be/, (ctx) => ctx.sleep("a", "3 days")],
  [/must return \{ done/, (ctx) => ctx.repeat("a", 0, () => 1)],
  [/at least one branch/, (ctx) => ctx.race("a", {})],
  [/only the function itself/, (ctx) => ctx.scope("a", () => ctx.continueAsNew({}))],
  [/at most 10000 open steps/, addForever],
]) {
  test(`a misuse cannot be caught: ${message.source}`, async () => {
    const { failure, entries } = await replay(async (_, ctx) => {
      try {
        return await code(ctx);
      } catch {
        return ctx.step("recover", body);
      }
    });
    assert.match(failure.errorMessage, message);
    assert.deepEqual([failure.errorCode, failure.retryable, entries], ["FUNCTION_INVALID", false, []]);
  });
}

test("code that continues outside a turn is reported, even while a step is open", async () => {
  const io = deferred();
  const live = await replay((_, ctx) => Promise.all([ctx.sleep("a", 1), io.promise.then(() => ctx.sleep("b", 1))]));
  io.resolve();
  await io.promise;
  assert.match(live.failure.errorMessage, /reached replay.test.js:\d+ after waiting for something that is not a step/);
});

test("a divergence names the step, the field and the line, and adds nothing", async () => {
  const records = await record((_, ctx) => ctx.step("pay", body, 5));
  for (const [message, handler] of [
    [/main.pay@1 at replay.test.js:\d+ differs in its input: .* 6, but 5/, (_, ctx) => ctx.step("pay", body, 6)],
    [/differs in its kind/, (_, ctx) => Promise.any([ctx.step("other", body), ctx.sleep("pay", 1)])],
    [/not request main.pay@1.* new step main.charge@1 at replay/, (_, ctx) => ctx.step("charge", body, 5)],
    [/not request main.pay@1/, () => "done"],
  ]) {
    const { failure, entries } = await replay(handler, records);
    assert.match(failure.errorMessage, message);
    assert.deepEqual([failure.errorCode, entries], ["FUNCTION_DIVERGED", []]);
  }
});

test("one of several steps with the same name can be renamed", async () => {
  const code = (name, was) => (_, ctx) => ctx.step(name, body, 1, { was }).then(() => ctx.step("pay", body, 2));
  const renamed = code("deposit", "pay");
  for (const original of [code("pay"), renamed]) {
    assert.equal((await replay(renamed, await record(original))).entries[0].action, "return");
  }
});

test("the log is silent in turns that have run before", async () => {
  const handler = async (_, ctx) => {
    ctx.log.info("before");
    await ctx.sleep("a", 1);
    ctx.log.info("after");
  };
  const lines = [];
  await replay(handler, await record(handler), { info: (line) => lines.push(line) });
  assert.deepEqual(lines, ["function f of e: after"]);
});

test("digests and random values are stable, because open runs depend on them", async () => {
  assert.equal(hash("abc"), "ba7816bf8f01cfea414140de5dae2223");
  assert.equal(digestOf('{"b":[9007199254740993],"a":null}'), hash('{"a":null,"b":[9007199254740993]}'));
  const { entries } = await replay((_, ctx) => [ctx.uuid("a"), ctx.random("a"), ctx.random("a")]);
  assert.deepEqual(JSON.parse(entries[0].payload), [
    "4d4dce7d-4926-4a78-8979-cb52c3d83e44",
    0.7254918158564951,
    0.19293062944752126,
  ]);
});

const late = { late: "run" };
const lateBlocks = {
  scope: (ctx, code) => ctx.scope("block", code, late),
  race: (ctx, code) => ctx.race("block", { branch: code }, late),
  repeat: (ctx, code) => ctx.repeat("block", 0, code, late),
};

for (const [kind, block] of Object.entries(lateBlocks)) {
  test(`a late ${kind} does not hide a renamed step`, async () => {
    const code = (inner) => (_, ctx) => block(ctx, () => inner(ctx)).then(() => ctx.now());
    const original = code((ctx) => ctx.step("pay", body).then(() => ctx.step("ship", body)));
    const records = await record((_, ctx) => ctx.now());
    records.push(...(await replay(original, records)).entries);
    records.at(-1).seq = 2;
    assert.match((await replay(original, records)).entries[0].step, /ship@1$/);

    const rename = code((ctx) => ctx.step("charge", body));
    const renamed = await replay(rename, records);
    assert.deepEqual([renamed.failure?.errorCode, renamed.entries], ["FUNCTION_DIVERGED", []]);
    assert.match(renamed.failure.errorMessage, /does not request \S+pay@1/);

    const renameAndInsert = code((ctx) => Promise.all([ctx.step("audit", body, 1, late), ctx.step("charge", body)]));
    const live = await replay(renameAndInsert, records);
    assert.deepEqual([live.failure?.errorCode, live.entries], ["FUNCTION_DIVERGED", []]);
  });
}

const pay = (_, ctx) => ctx.step("pay", body, 1);

for (const [change, code] of Object.entries({
  name: (_, ctx) => ctx.step("charge", body, 2, late),
  kind: (_, ctx) => ctx.call("charge", { name: "bank", version: "1.0.0" }, 1, late),
  key: (_, ctx) => ctx.step("pay", body, 1, { ...late, key: "a" }),
  scope: (_, ctx) => ctx.scope("block", () => pay(_, ctx), late),
})) {
  test(`a recorded step does not run again as a late one with another ${change}`, async () => {
    const { failure, entries } = await replay(code, await record(pay));
    assert.deepEqual([failure?.errorCode, entries], ["FUNCTION_DIVERGED", []]);
    assert.match(failure.errorMessage, /does not request main.pay@1/);
  });
}

test("a late step does not start if the code needs its value to reach the recorded steps", async () => {
  const reads = async (_, ctx) => (await ctx.step("risk", body, 0, late)).isLow && pay(_, ctx);
  const polls = async (_, ctx) => {
    while (!(await ctx.step("risk", body, 0, late)));
  };
  for (const code of [reads, polls]) {
    const { failure, entries } = await replay(code, await record(pay));
    assert.deepEqual([failure?.errorCode, entries], ["FUNCTION_DIVERGED", []]);
    assert.match(failure.errorMessage, /main.risk@1 .* return null/);
  }
});

test("a late step that depends on the result of another has its own trial", async () => {
  for (const replaces of [false, true]) {
    const code = async (_, ctx) => {
      const isRisky = await ctx.step("risk", body, 0, late);
      if (isRisky) await ctx.step("charge", body, 1, late);
      if (!(isRisky && replaces)) await pay(_, ctx);
    };
    const live = await replay(code, await record(pay));
    live.receive({ step: live.entries.pop().step, seq: 2, payload: "true" });
    await settle(live);
    assert.deepEqual([!!live.failure, live.entries.length], [replaces, replaces ? 0 : 1]);
  }
});

for (const [kind, operation] of Object.entries({
  step: (ctx, name, cents, options) => ctx.step(name, body, cents, options),
  scope: (ctx, name, cents, options) => ctx.scope(name, () => ctx.step("pay", body, cents), options),
})) {
  test(`a late ${kind} that has run does not run again with a new name, input and position`, async () => {
    const code = (name, cents, was) => (_, ctx) =>
      ctx.now().then(() => operation(ctx, name, cents, { ...late, was }).then(() => ctx.now()));
    const records = await record(code("fee", 1));
    const { failure, entries } = await replay(code("surcharge", 2), records);
    assert.deepEqual([failure?.errorCode, entries], ["FUNCTION_DIVERGED", []]);
    assert.match(failure.errorMessage, /main.surcharge@1 .* does not request main.fee@1/);

    assert.equal((await replay(code("surcharge", 2, "fee"), records)).entries[0].action, "return");
    const inserted = (_, ctx) => operation(ctx, "audit", 2, late).then(() => code("fee", 1)(_, ctx));
    const added = (await replay(inserted, records)).entries;
    assert.equal(added[0].step, "main.audit@1");
  });
}

test("a new wait diverges if a retired step may have consumed its signal", async () => {
  const go = signalRef("go", { keyed: true });
  const wait = (name, options) => (_, ctx) => ctx.waitForSignal(name, go, { correlationKey: 1, ...options });
  const [[old], [now]] = [await record(wait("old")), await record((_, ctx) => ctx.now())];
  const [race, later] = [
    { ...old, spec: '{"kind":"race"}' },
    { ...now, seq: 2 },
  ];
  const afterNow = (_, ctx) => ctx.now().then(() => wait("new")(_, ctx));
  const failureOf = async (handler, ...records) =>
    (await settle(new Replay({ name: "f", handler, retired: ["old"] }, invocation, records, { logger }))).failure;

  for (const failure of [
    await failureOf(wait("new"), { ...old, seq: 0 }),
    await failureOf(wait("new"), old),
    await failureOf(wait("new"), race),
    await failureOf((_, ctx) => wait("new", late)(_, ctx).then(() => ctx.now()), old, later),
    await failureOf(afterNow, old, later),
    await failureOf(afterNow, race, later),
  ]) {
    assert.equal(failure?.errorCode, "FUNCTION_DIVERGED");
    assert.match(failure.errorMessage, /retired step main.old@1 .* "was"/);
  }
  assert.ifError(await failureOf(wait("new"), { ...old, error: { code: "TIMEOUT" } }));
  assert.ifError(await failureOf(wait("new", { was: "new" }), old));
  assert.ifError(await failureOf(wait("new", { correlationKey: 2 }), old));
  assert.ifError(await failureOf(wait("new", { late: "skip" }), old, later));
});

test("a run inside a retired scope diverges, and nothing is stopped", async () => {
  const definition = { name: "f", handler: (_, ctx) => ctx.now(), retired: ["old"] };
  const records = [{ step: "main.old@1", spec: '{"kind":"scope"}', seq: 0 }];
  const { failure, entries } = await settle(new Replay(definition, invocation, records, { logger }));
  assert.deepEqual([failure?.errorCode, entries], ["FUNCTION_DIVERGED", []]);
});

test("a lowered payload limit applies only to new steps", async () => {
  const handler = (_, ctx) => ctx.publish("text", "x".repeat(500));
  const lowered = { ...invocation, maxPayloadBytes: 100 };
  const run = (records) => settle(new Replay({ name: "f", handler }, lowered, records, { logger }));
  assert.ifError((await run(await record(handler))).failure);
  assert.match((await run([])).failure.errorMessage, /its input has 502 bytes/);
});

test("a run of release 0.9.0 keeps its race of scopes, and the options that were a step's input", async () => {
  const [go, options] = [signalRef("go"), { key: "a", retry: { maxAttempts: 2 } }];
  const handler = async (_, ctx) => {
    await ctx.step("pay", () => 1, options);
    return ctx.race("next", { go: () => ctx.waitForSignal("wait", go) });
  };
  const records = [
    ["main.pay@1", { kind: "inline", digest: digestOf(JSON.stringify(options)) }, 1],
    ["main.next@1", { kind: "race" }, 0],
    ["main.next@1.go@1", { kind: "scope" }, 0],
    ["main.next@1.go@1.wait@1", { kind: "await", target: "go" }, 2],
  ].map(([step, spec, seq]) => ({ step, spec: JSON.stringify(spec), seq, payload: "7" }));
  const { failure, entries } = await replay(handler, records);
  assert.deepEqual(
    [failure, entries],
    [undefined, [{ action: "return", step: "main.next@1.go@1", payload: "7", seen: 2 }]],
  );
});

async function cancelsWait(_, ctx) {
  const wait = ctx.waitForSignal("wait", signalRef("go"));
  await ctx.now();
  wait.cancel();
  await ctx.sleep("pause", 1);
  return wait.catch(({ code }) => code);
}

function cancelledWait({ isRevocable, hasLaterStep }) {
  return [
    { step: "main.now@1", spec: '{"kind":"value"}', seq: 1 },
    { step: "main.wait@1", spec: '{"kind":"await","target":"go"}', seq: 2, payload: "7", isRevocable },
    ...(hasLaterStep ? [{ step: "main.pause@1", spec: '{"kind":"sleep"}', seq: 3 }] : []),
  ];
}

test("a replay sends the cancel that a crash has lost, and delivers the second result", async () => {
  const live = await replay(cancelsWait, cancelledWait({ isRevocable: true }));
  assert.deepEqual(live.entries[0], { action: "cancel", step: "main.wait@1", seen: 1 });
  live.receive({ step: "main.wait@1", seq: 3, error: { code: "STEP_CANCELLED" } });
  live.receive({ step: "main.pause@1", seq: 4 });
  const { entries } = await settle(live);
  assert.deepEqual(entries.at(-1), { action: "return", step: "main", payload: '"STEP_CANCELLED"', seen: 4 });
});

test("a cancelled wait keeps a result that an older worker has delivered, or that an older node sends", async () => {
  const { entries } = await replay(cancelsWait, cancelledWait({ isRevocable: true, hasLaterStep: true }));
  assert.match(entries[0].step, /^main\.signal_overlap@/);
  assert.deepEqual(entries.slice(1), [{ action: "return", step: "main", payload: "7", seen: 3 }]);
  const live = await replay(cancelsWait, cancelledWait({}));
  live.receive({ step: "main.pause@1", seq: 3 });
  assert.deepEqual((await settle(live)).entries.slice(1), entries);
});

test("step ids are stable, because open runs depend on them", () => {
  const names = ["sendEmail", "getHTTPUrl", "send-email", "3ds.check", "größe", "x".repeat(65)];
  const hashed = [`gr__e_${hash("größe").slice(0, 8)}`, `${"x".repeat(55)}_${hash(names[5]).slice(0, 8)}`];
  assert.deepEqual(names.map(stepId), ["send_email", "get_http_url", "send_email", "_3ds_check", ...hashed]);
});

test("the text of a block shows whether it writes an outer variable", () => {
  for (const source of [
    "() => { paid = true }",
    "async()=>{n+=await f()}",
    "(x) => void all.items.push(x)",
    "() => ++n",
  ]) {
    assert.ok(writesOuterVariable(source), source);
  }
  for (const source of [
    "async ({ items }, n) => { const [a] = f(); let { b } = g(); b += a; items.push(n++); return a >= b }",
    "() => ctx.step('a', () => { calls++ }) // total = 1",
    "() => { for (let i = 0; i <= 3; i++) log(`n=${i}`) }",
  ]) {
    assert.ok(!writesOuterVariable(source), source);
  }
});

test("a block or branch is harmless only if its text cannot change outer state", () => {
  const verdicts = (source) => [mayChangeOuterState(source), branchMayStoreSignal(source, ["take"])];
  for (const source of [
    "async () => { cart?.deposit(await ctx.waitForSignal('w', add)) }",
    "async () => { const x = await take(ctx); await (0, lib_1.store)(x) }",
    "async () => { await take(ctx); bump() }",
    "() => ctx.waitForSignal('w', add).then(store)",
    "async () => { const own = carts[id]; own.total += await ctx.now() }",
    "async () => { for (const it of carts) it.deposit(1) }",
    "() => ctx.step('flush', send, box.drain())",
    "async () => { cart.publish(await ctx.now()) }",
  ]) {
    assert.deepEqual(verdicts(source), [true, true], source);
  }
  for (const source of [
    "async()=>{const x=await c.waitForSignal('w',add);c.log.info(x);console.log(x);return Number(x.trim())}",
    "async fill() { const all = []; while (all.length < 3) all.push(await ctx.now()); return all.map(String) }",
    "async () => { if (await ctx.step('get', () => db.read(id), id)) throw new Failure('GONE') }",
  ]) {
    assert.deepEqual(verdicts(source), [false, false], source);
  }
  assert.deepEqual(verdicts("async () => { await pause(ctx); return inbox.take(ctx) }"), [true, false]);
});

test("a schema may make functions, cycles and instances, which are not recorded", async () => {
  const input = z.unknown().transform(() => {
    const value = { format: () => "text", url: new URL(`http://localhost/${Math.random()}`) };
    return Object.assign(value, { self: value });
  });
  const definition = { name: "f", input, handler: ({ self }) => [self.format(), self.url.host] };
  const { entries } = await settle(new Replay(definition, invocation, [], { logger }));
  assert.deepEqual(entries, [{ action: "return", step: "main", payload: '["text","localhost"]', seen: 0 }]);
});
