// Loops whose rounds leave waits behind, and runs that end beside a busy listener.
import assert from "node:assert/strict";
import { test } from "node:test";
import { signalRef } from "../dist/src/index.js";
import { eventOf, sharedNode } from "./function-support.js";
import { version } from "./support.js";

const node = sharedNode();
const [a, b, go] = ["a", "b", "go"].map((name) => signalRef(name));
const WORKERS = { live: {}, replayed: { maxIdleFunctions: 0 } };
let count = 0;

/** Each move is a signal to send, or a step to wait for. */
async function play(t, options, code, moves) {
  const worker = node.worker(options);
  const execution = await node.start(t, worker, worker.function(`f${count++}`, { version, uses: [a, b, go] }, code));
  for (const move of moves.split(" ")) {
    if (move.includes("@")) await eventOf(execution, "StepAdded", `main.${move}`);
    else await execution.signal(move, { a: 1, b: 2, go: 0 }[move]);
  }
  return execution;
}

const resultOf = async (execution) => (await eventOf(execution, "WorkflowCompleted")).output;
const waits = (ctx) => [ctx.waitForSignal("manager", a), ctx.waitForSignal("finance", b)];
const GROUPS = {
  "Promise.all": (ctx) => Promise.all(waits(ctx)),
  "a helper with Promise.all": async (ctx) => await Promise.all(waits(ctx)),
  "Promise.all of helpers": (ctx) => {
    const take = async (name, signal) => await ctx.waitForSignal(name, signal);
    return Promise.all([take("manager", a), take("finance", b)]);
  },
};
const MOVES = [
  "finance@1 go remind@1 go finance@2 a b",
  "finance@1 a go remind@1 go finance@2 b",
  "finance@1 go remind@1 a b go",
];

for (const [mode, options] of Object.entries(WORKERS)) {
  const limit = { timeout: 30_000 };
  for (const [name, both] of Object.entries(GROUPS)) {
    for (const moves of MOVES) {
      test(`${name} that has lost takes no signal from the next round: ${moves}, ${mode}`, limit, async (t) => {
        const code = async (_, ctx) => {
          for (;;) {
            const approvals = await Promise.race([both(ctx), ctx.waitForSignal("day", go)]);
            if (approvals) return approvals;
            await ctx.waitForSignal("remind", go);
          }
        };
        assert.deepEqual(await resultOf(await play(t, options, code, moves)), [1, 2]);
      });
    }
  }

  test(`a Promise.all that is awaited again keeps its signals, ${mode}`, limit, async (t) => {
    const code = async (_, ctx) => {
      const approvals = Promise.all(waits(ctx));
      while (!(await Promise.race([approvals, ctx.sleep("day", 50)])));
      return approvals;
    };
    assert.deepEqual(await resultOf(await play(t, options, code, "finance@1 a day@3 b")), [1, 2]);
  });

  for (const isReset of [true, false]) {
    test(`a signal that a loser has stored counts once, reset: ${isReset}, ${mode}`, limit, async (t) => {
      const code = async (_, ctx) => {
        for (let approvals = 0; ; approvals = isReset ? 0 : approvals) {
          const review = ctx.waitForSignal("review", a).then((value) => void (approvals += value));
          await Promise.race([review, ctx.waitForSignal("day", go)]);
          if (approvals) return approvals;
          await ctx.waitForSignal("remind", go);
        }
      };
      assert.equal(await resultOf(await play(t, options, code, "day@1 go remind@1 a go")), 1);
    });
  }

  for (const first of ["copy", "function", "object"]) {
    test(`the next run has the change of a busy listener: ${first}, ${mode}`, limit, async (t) => {
      let form = first;
      const code = async (state, ctx) => {
        if (ctx.run > 1) return state.balance;
        const wallet = { balance: 0 };
        const deposit = (cents) => void (wallet.balance += cents);
        void (async () => {
          for (;;) {
            const cents = await ctx.waitForSignal("deposit", a);
            await ctx.sleep("credit", 1_500);
            deposit(cents);
          }
        })();
        await ctx.waitForSignal("day", go);
        return ctx.continueAsNew({ copy: { ...wallet }, function: () => ({ ...wallet }), object: wallet }[form]);
      };
      const execution = await play(t, options, code, "day@1 a go");
      if (form === "copy") {
        assert.match((await eventOf(execution, "StepSuspended")).error.message, /continueAsNew\(\(\) =>/);
        form = "function";
        await execution.redrive();
      }
      assert.equal(await execution.result(), 1);
    });
  }
}
