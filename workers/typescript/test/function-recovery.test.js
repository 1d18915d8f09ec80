import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { join, resolve } from "node:path";
import { pipeline } from "node:stream";
import { test } from "node:test";
import { check } from "../dist/src/functions/check.js";
import { Client, Failure, signalRef, Worker } from "../dist/src/index.js";
import { Bank, eventOf, eventsOf, sharedNode } from "./function-support.js";
import { deferred, launch, logger, orbit, serve, startNode, tempDir, version } from "./support.js";

const node = sharedNode();
const go = signalRef("go");
const [cli, program] = [resolve("dist/src/functions/cli.js"), resolve("test/function-worker.js")];
const cwd = tempDir();
const optionsWith = (env) => ({
  cwd,
  encoding: "utf8",
  env: { ...process.env, ORBIT_ADDRESSES: node.address, ...env },
});
const run = (args, env) => spawnSync(process.execPath, args, optionsWith(env));

test("a worker that is killed in each step repeats no finished one, and check runs none", async (t) => {
  await node.client.deploy(run([cli, "export", program]).stdout);
  const execution = await node.client.start("process");
  for (const KILL_AT of [1, 2, 3]) assert.equal(run([program], { KILL_AT }).signal, "SIGKILL");

  const [same, changed] = [run([cli, "check", program]), run([cli, "check", program], { FIRST_CENTS: 9 })];
  assert.deepEqual([same.stdout, same.status, changed.status], ["1 compatible, 0 incompatible, 0 unchecked\n", 0, 1]);
  assert.match(changed.stdout, /FUNCTION_DIVERGED: main.pay@1 at function-worker.js:\d+ differs in its input/);

  const worker = launch(process.execPath, [program], optionsWith());
  t.after(() => worker.stop("SIGTERM"));
  await execution.signal("go");
  assert.equal(await execution.result(), 4);
  // Only the interrupted step runs again, with the same key.
  const ledger = readFileSync(join(cwd, "ledger"), "utf8").trim().split("\n");
  assert.deepEqual([ledger.map((line) => line[0]).join(""), new Set(ledger).size], ["112233", 3]);
});

test("an idle function parks after a crash, so that further crashes cannot suspend it", async (t) => {
  await node.client.deploy(run([cli, "export", program]).stdout);
  const execution = await node.client.start("process");
  const first = launch(process.execPath, [program], optionsWith());
  await eventOf(execution, "StepAdded", "main.round@1#2.wait@1");
  await first.stop();
  const second = launch(process.execPath, [program], optionsWith());
  t.after(() => second.stop("SIGTERM"));
  await eventOf(execution, "StepSucceeded", "main.@1");
  await execution.signal("go");
  assert.equal(await execution.result(), 4);
});

test("a worker that is killed before and after each commit repeats no finished step", async () => {
  await node.client.deploy(run([cli, "export", program]).stdout);
  const execution = await node.client.start("process");
  await execution.signal("go");
  const calls = [];
  // Each pair of processes advances the function by one update.
  for (let kills = 0, finished = []; !finished.includes("main"); kills++) {
    assert.ok(kills < 40, "the function does not advance");
    writeFileSync(join(cwd, "ledger"), "");
    assert.equal(run([program], { KILL_AT: kills % 2 ? "after commit" : "before commit" }).signal, "SIGKILL");
    for (const line of readFileSync(join(cwd, "ledger"), "utf8").match(/.+/g) ?? []) {
      assert.ok(!finished.includes(line.split(" ")[1]), `a finished step ran again: ${line}`);
      calls.push(line);
    }
    finished = (await eventsOf(execution, "StepSucceeded")).map(({ step }) => step);
  }
  assert.equal(await execution.result(), 4);
  // Each body loses its output once, before the commit, and runs again with the same key.
  assert.deepEqual([calls.map((line) => line[0]).join(""), new Set(calls).size], ["112233", 3]);
});

test("a rerun keeps earlier results and random values, and check replays it", async (t) => {
  await node.client.deploy(run([cli, "export", program]).stdout);
  const worker = launch(process.execPath, [program], optionsWith());
  t.after(() => worker.stop("SIGTERM"));
  const origin = await node.client.start("process");
  await origin.signal("go");
  await origin.result();
  writeFileSync(join(cwd, "ledger"), "");
  const flags = ["--from=main.round@1", "--id=again", `--address=http://${node.httpAddress}`];
  execFileSync(orbit, ["rerun", origin.id, ...flags]);
  const rerun = node.client.execution("again");
  await eventOf(rerun, "StepAdded", "main.round@1#2.wait@1");

  assert.equal(run([cli, "check", program]).stdout, "1 compatible, 0 incompatible, 0 unchecked\n");
  assert.match(run([cli, "check", program], { FIRST_CENTS: 9 }).stdout, /^again: incompatible: .* main.pay@1/);
  await rerun.signal("go");
  assert.equal(await rerun.result(), 4);
  assert.deepEqual(readFileSync(join(cwd, "ledger"), "utf8").match(/^\d/gm), ["2", "3"]);
});

test("a loop that never yields is suspended, and the step before it keeps its result", async (t) => {
  await node.client.deploy(run([cli, "export", program]).stdout);
  const worker = launch(process.execPath, [program], { ...optionsWith({ SPIN: 1 }), stdio: "ignore" });
  t.after(() => worker.stop());
  const execution = await node.client.start("process");
  const { error } = await eventOf(execution, "StepSuspended");
  assert.match(error.message, /process\(\) ran for 200 ms without waiting for a step/);
  await eventOf(execution, "StepSucceeded", "main.pay@1");
});

test("export and check write to a file as to a pipe", () => {
  for (const command of ["export", "check"]) {
    const [args, path] = [[cli, command, resolve("test/cases/trial.js")], join(cwd, command)];
    const file = openSync(path, "w");
    execFileSync(process.execPath, args, { ...optionsWith(), stdio: ["ignore", file, "pipe"] });
    closeSync(file);
    assert.equal(readFileSync(path, "utf8"), run(args).stdout);
  }
});

test("an unknown outcome passes through blocks, check and reruns", async (t) => {
  const [worker, started] = [node.worker(), deferred()];
  const fail = (unknown) => started.promise.then(() => Promise.reject(new Failure("DOWN", { unknown })));
  const hang = (_, { signal }) => {
    started.resolve();
    return once(signal, "abort").then(() => signal.throwIfAborted());
  };
  const definition = worker.function("doubt", { version, uses: [go] }, async (_, ctx) => {
    const pay = (unknown = true) => ctx.step("pay", fail, unknown, { retry: { maxAttempts: 1 } });
    const results = await Promise.allSettled([
      ctx.scope("known", () => pay(false)),
      ctx.scope("scope", pay),
      ctx.scope("abandon", () => Promise.all([ctx.step("hang", hang), pay(false)])),
      ctx.race("race", { pay }),
      ctx.repeat("repeat", true, pay),
    ]);
    const unknown = results.map(({ reason }) => reason.unknown);
    await ctx.publish("unknown", unknown);
    await ctx.waitForSignal("wait", go);
    return unknown;
  });
  const finish = async (execution) => {
    await eventOf(execution, "StepAdded", "main.wait@1");
    const { value } = await check(node.client, new Map([[`doubt()@${version}`, definition]])).next();
    assert.deepEqual(value, { executionId: execution.id, status: "compatible" });
    await execution.signal("go");
    assert.deepEqual(await execution.result(), [false, true, true, true, true]);
  };
  const origin = await node.start(t, worker, definition);
  await finish(origin);
  execFileSync(orbit, ["rerun", origin.id, "--from=main.wait@1", "--id=kept", `--address=http://${node.httpAddress}`]);
  await finish(node.client.execution("kept"));
});

/** Runs code on a new worker that replays after each wait. Returns the function that stops it. */
function release(t, name, bank, options, code) {
  const worker = node.worker({ maxIdleFunctions: 0 });
  bank.refundTask(worker);
  worker.function(name, { version, ...options }, code);
  return serve(t, worker);
}

/** An execution that has charged 1 and 2, and is due to continue, without a worker. */
async function startOriginal(t, name, bank) {
  const worker = node.worker({ maxIdleFunctions: 0 });
  const compensate = bank.refundTask(worker);
  const original = worker.function(name, { version, uses: [go, compensate] }, async (_, ctx) => {
    await ctx.step("fee", bank.charge, 1, { compensate });
    await ctx.step("charge", bank.charge, 2, { compensate });
    await Promise.all([ctx.waitForSignal("wait", go), ctx.waitForSignal("second", go)]);
  });
  const execution = await node.start(t, worker, original);
  await eventOf(execution, "StepSucceeded", "main.@1");
  await execution.stopWorker();
  await execution.signal("go");
  return execution;
}

test("changed code suspends the run before any effect, until the changes are declared", async (t) => {
  const bank = new Bank();
  const execution = await startOriginal(t, "changed", bank);
  const stop = release(t, "changed", bank, {}, (_, ctx) => ctx.step("pay", bank.charge, 2));
  assert.equal((await eventOf(execution, "StepSuspended")).error.code, "FUNCTION_DIVERGED");
  await stop();

  const options = { version: "1.1.0", alsoServes: [version], retired: ["fee", "second"] };
  release(t, "changed", bank, options, async (_, ctx) => [
    await ctx.scope("skipped", () => ctx.step("pay", bank.charge, 3), { late: "skip" }),
    await ctx.scope("inserted", () => ctx.step("pay", bank.charge, 4), { late: "run" }),
    await ctx.step("pay", bank.charge, 20, { was: "charge" }),
    await ctx.waitForSignal("wait", go),
    await ctx.step("unreached", bank.charge, 5, { late: "skip" }),
    await ctx.waitForSignal("last", go),
  ]);
  await execution.redrive();
  await eventOf(execution, "StepAdded", "main.last@1");
  await execution.signal("go", 6);
  assert.deepEqual(await execution.result(), [null, 4, 2, {}, 5, 6]);
  assert.deepEqual(bank.calls, [1, 2, 4, 5]);
});

test("broken code compensates nothing, and a cancel compensates without the code", async (t) => {
  const bank = new Bank();
  const execution = await startOriginal(t, "broken", bank);
  release(t, "broken", bank, {}, (input) => input.missing.field);
  assert.equal((await eventOf(execution, "StepSuspended")).error.code, "UNHANDLED_ERROR");
  assert.deepEqual(bank.charges, [1, 2]);
  await execution.cancel();
  await assert.rejects(execution.result(), { status: "CANCELLED" });
  assert.deepEqual(bank.charges, []);
});

test("a shutdown lets the running body report, starts no other, and parks", async (t) => {
  const [worker, bank, shutdown] = [node.worker(), new Bank(), new AbortController()];
  const first = (cents, task) => {
    shutdown.abort();
    return bank.charge(cents, task);
  };
  const code = async (_, ctx) => (await ctx.step("pay", first, 1)) + (await ctx.step("pay", bank.charge, 2));
  await node.client.deploy(worker.function("handover", { version }, code));
  const execution = await node.client.start("handover");
  await worker.run({ signal: shutdown.signal, graceMs: 3_600_000 });
  assert.deepEqual(
    (await eventsOf(execution, "StepSucceeded")).map(({ step }) => step),
    ["main.pay@1", "main.@1"],
  );
  serve(t, worker);
  assert.deepEqual([await execution.result(), bank.calls], [3, [1, 2]]);
});

test("a step that finishes while the node is down is not repeated", async (t) => {
  const args = ["--data-dir", join(tempDir(), "data")];
  let own = await startNode(args);
  // The proxy keeps one address, because another process could take the node's port during the restart.
  const proxy = createServer((socket) => {
    if (own) pipeline(socket, connect(Number(own.address.split(":")[1]), "127.0.0.1"), socket, () => {});
    else socket.destroy();
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  const address = `127.0.0.1:${proxy.address().port}`;
  const [worker, client, bank] = [new Worker(address, { logger }), new Client(address), new Bank()];
  const [started, killed] = [deferred(), deferred()];
  const slow = (cents, task) => {
    started.resolve();
    return killed.promise.then(() => bank.charge(cents, task));
  };
  const outage = worker.function("outage", { version }, async (_, ctx) => {
    for (const cents of [1, 2, 3]) await ctx.step("pay", cents === 2 ? slow : bank.charge, cents);
  });
  serve(t, worker);
  t.after(() => Promise.all([client.close(), proxy.close(), own?.stop()]));
  await client.deploy(outage);
  const execution = await client.start("outage");
  await started.promise;
  await own.stop();
  own = undefined;
  killed.resolve();
  own = await startNode(args);
  await execution.result();
  assert.deepEqual(bank.calls, [1, 2, 3]);
});
