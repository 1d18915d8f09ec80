// A worker process whose function charges three times and then waits. The environment selects its faults.
import { appendFileSync } from "node:fs";
import { Activation } from "../dist/src/functions/activation.js";
import { FunctionHost } from "../dist/src/functions/host.js";
import { signalRef, Worker } from "../dist/src/index.js";
import { logger, version } from "./support.js";

const { ORBIT_ADDRESSES, KILL_AT, FIRST_CENTS = 1, SPIN } = process.env;
const worker = new Worker(ORBIT_ADDRESSES, { logger, sessionFile: "session", maxTurnMs: SPIN ? 200 : undefined });
const go = signalRef("go");

/** Kills the process when a method is called with the first update that has entries. */
function killIn(prototype, method) {
  const original = prototype[method];
  prototype[method] = function (...args) {
    if (args.some(({ entries }) => entries?.length > 0)) process.kill(process.pid, "SIGKILL");
    return original.apply(this, args);
  };
}

if (KILL_AT === "before commit") killIn(FunctionHost.prototype, "request");
if (KILL_AT === "after commit") killIn(Activation.prototype, "onResponse");

function charge(cents, { stepId, idempotencyKey }) {
  appendFileSync("ledger", `${cents} ${stepId} ${idempotencyKey}\n`);
  if (cents === Number(KILL_AT)) process.kill(process.pid, "SIGKILL");
}

worker.function("process", { version, uses: [go] }, async (_, ctx) => {
  await ctx.step("pay", charge, Number(FIRST_CENTS));
  while (SPIN) await null;
  await ctx.publish("receipt", [await ctx.now(), ctx.uuid("id")]);
  return ctx.repeat("round", 2, async (cents) => {
    await ctx.step("pay", charge, cents);
    if (cents === 3) await ctx.waitForSignal("wait", go);
    return { done: cents === 3, value: cents + 1 };
  });
});

await worker.run();
