// The signal of a helper whose result no code reads is handled, goes back to the buffer, or is listed.
import assert from "node:assert/strict";
import { test } from "node:test";
import { signalRef } from "../dist/src/index.js";
import { eventOf, sharedNode } from "./function-support.js";
import { version } from "./support.js";

const node = sharedNode();
const uses = ["job", "flag", "close"].map((name) => signalRef(name));
const [job, flag, close] = uses;
const WORKERS = { live: {}, replayed: { maxIdleFunctions: 0 } };
const LIMIT = { timeout: 30_000 };
let count = 0;

/** Each move is a signal to send, or a step to wait for. Returns the result, and the number of listed signals. */
async function play(t, options, code, moves) {
  const worker = node.worker(options);
  const execution = await node.start(t, worker, worker.function(`f${count++}`, { version, uses }, code));
  for (const move of moves.split(" ")) {
    if (move.includes("@")) await eventOf(execution, "StepSucceeded", `main.${move}`);
    else if (move.endsWith("?")) await eventOf(execution, "StepAdded", `main.${move.slice(0, -1)}@1`);
    else await execution.signal(move.split("=")[0], Number(move.split("=")[1] ?? 1));
  }
  const result = await execution.result();
  const { ledgers } = await node.client.stub.getEffects({ executionId: execution.id });
  return [result, ledgers[0].openItems.length];
}

/** The helpers share `state.total`. */
function helpersOf(ctx, state) {
  let isWaiting = false;
  const credit = (cents) => void (state.total += cents);
  const account = { credit: (cents) => (state.total += cents) };
  const next = () => ctx.waitForSignal("first", job);
  const inbox = {
    async take() {
      return await next();
    },
    async store() {
      credit(await next());
    },
  };
  async function store() {
    credit(await next());
    return true;
  }
  const keep = async (context) => account.credit(await context.waitForSignal("first", job));
  return {
    plain: async () => await ctx.waitForSignal("first", job),
    nested: async () => [await inbox.take()],
    "a call for its effect": async () => {
      credit(await ctx.waitForSignal("first", job));
    },
    "a store and a constant": store,
    "a store in a method": async () => await inbox.store(),
    "a write as a callback": () => next().then((cents) => (state.total += cents)),
    "a call as a callback": () => next().then((cents) => credit(cents)),
    "a bound callback": () => next().then(account.credit.bind(account)),
    "a store and a value": async () => {
      const cents = await next();
      credit(cents);
      return cents;
    },
    "a returned call": async () => account.credit(await next()),
    "a flag": async () => {
      isWaiting = true;
      try {
        return `${await ctx.waitForSignal("first", job)}`;
      } finally {
        isWaiting = !isWaiting;
      }
    },
    "a store that does not run": async () => {
      const cents = await next();
      if (cents < 0) state.total += cents;
      return cents;
    },
    "a status": async () => {
      const cents = await next();
      await ctx.publish("status", "received");
      return cents;
    },
    "a published signal": async () => {
      await ctx.publish("status", await next());
      return "done";
    },
    "a step": async () => await ctx.step("work", (it) => it, await next()),
    "a step after a group": async () => await ctx.step("work", (it) => it, await Promise.all([next(), ctx.now()])),
    "a race": async () =>
      await ctx.race("next", { job: () => ctx.waitForSignal("first", job), day: () => ctx.sleep("day", "1d") }),
    "a race that stores": async () => await ctx.race("next", { job: store, day: () => ctx.sleep("day", "1d") }),
    "a scope that calls a store": async () => [await ctx.scope("next", () => keep(ctx))],
    "a scope": async () => await ctx.scope("next", async () => await ctx.waitForSignal("first", job)),
    "a scope that stores": async () =>
      await ctx.scope("next", async () => {
        state.total += await ctx.waitForSignal("first", job);
      }),
  };
}

/** Each helper, its last step, and the fate of its signal as a loser. A last entry is the fate if nothing awaits it. */
const CASES = [
  ["plain", "first@1", "back"],
  ["nested", "first@1", "back"],
  ["a call for its effect", "first@1", "stored"],
  ["a store and a constant", "first@1", "stored"],
  ["a store in a method", "first@1", "stored"],
  ["a write as a callback", "first@1", "stored"],
  ["a call as a callback", "first@1", "stored"],
  ["a bound callback", "first@1", "stored"],
  ["a store and a value", "first@1", "stored"],
  ["a returned call", "first@1", "stored"],
  ["a flag", "first@1", "listed"],
  ["a store that does not run", "first@1", "listed"],
  ["a status", "status@1", "listed"],
  ["a published signal", "status@1", "listed"],
  ["a step", "work@1", "handled"],
  ["a step after a group", "work@1", "handled"],
  ["a race", "next@1", "listed", "back"],
  ["a race that stores", "next@1", "stored"],
  ["a scope that calls a store", "next@1", "stored"],
  ["a scope", "next@1", "listed", "back"],
  ["a scope that stores", "next@1", "stored"],
];

/** The total and the signal of the later wait, and the number of listed signals. */
const outcomeOf = (fate) => [[fate === "stored" ? 5 : 0, fate === "back" ? 5 : 6], +(fate === "listed")];

for (const [mode, options] of Object.entries(WORKERS)) {
  for (const [name, last, asLoser, unawaited = asLoser] of CASES) {
    test(`the signal of a loser is ${asLoser}: ${name}, ${mode}`, LIMIT, async (t) => {
      const code = async (_, ctx) => {
        const state = { total: 0 };
        await Promise.race([helpersOf(ctx, state)[name](), ctx.waitForSignal("limit", flag)]);
        await ctx.waitForSignal("hold", close);
        const later = await ctx.waitForSignal("later", job);
        return [state.total, later];
      };
      const moves = `flag hold? job=5 ${last} close${asLoser === "back" ? "" : " later? job=6"}`;
      assert.deepEqual(await play(t, options, code, moves), outcomeOf(asLoser));
    });

    test(`the signal of a helper that nothing awaits is ${unawaited}: ${name}, ${mode}`, LIMIT, async (t) => {
      const code = async (total, ctx) => {
        if (ctx.run > 1) return [total, await ctx.waitForSignal("later", job)];
        const state = { total: 0 };
        void helpersOf(ctx, state)[name]();
        await ctx.waitForSignal("hold", close);
        await ctx.step("rest", () => null, 0);
        return ctx.continueAsNew(() => state.total);
      };
      assert.deepEqual(await play(t, options, code, `job=5 ${last} job=6 close`), outcomeOf(unawaited));
    });
  }

  for (const name of ["a call for its effect", "a returned call"]) {
    test(`the next round counts the signal of a loser once: ${name}, ${mode}`, LIMIT, async (t) => {
      const code = async (_, ctx) => {
        const state = { total: 0 };
        const deposit = helpersOf(ctx, state)[name];
        await Promise.race([deposit(), ctx.waitForSignal("limit", flag)]);
        await ctx.waitForSignal("hold", close);
        await deposit();
        return state.total;
      };
      assert.deepEqual(await play(t, options, code, "flag hold? job=5 first@1 close"), [5, 0]);
    });
  }

  for (const name of ["a flag", "a status", "a race"]) {
    test(`a winner and a loser that the code reads are not listed: ${name}, ${mode}`, LIMIT, async (t) => {
      const code = async (_, ctx) => {
        const helper = helpersOf(ctx, {})[name];
        const loser = helper();
        await Promise.race([loser, ctx.waitForSignal("limit", flag)]);
        await ctx.waitForSignal("hold", close);
        await loser;
        await Promise.race([helper(), ctx.sleep("limit", "1d")]);
        return 0;
      };
      assert.deepEqual(await play(t, options, code, "flag hold? job=5 job=6 close"), [0, 0]);
    });
  }

  for (const [loses, returnsBatch] of [false, true].flatMap((it) => [
    [it, false],
    [it, true],
  ])) {
    const title = `${loses ? "loser" : "unawaited"}, ${returnsBatch ? "helper" : "listener"}, ${mode}`;
    test(`all signals of an unread batch are listed: ${title}`, LIMIT, async (t) => {
      const code = async (_, ctx) => {
        const batch = [];
        async function fetch() {
          while (batch.length < 3) batch.push(await ctx.waitForSignal("first", job));
          if (returnsBatch) return batch;
        }
        await Promise.race(loses ? [fetch(), ctx.now()] : [void fetch()]);
        return await ctx.waitForSignal("hold", close);
      };
      assert.deepEqual(await play(t, options, code, "hold? job job job first@3 close"), [1, 3]);
    });
  }

  test(`the first of two signals of a loser is listed, ${mode}`, LIMIT, async (t) => {
    const code = async (_, ctx) => {
      const both = async () => [await ctx.waitForSignal("first", job), await ctx.waitForSignal("second", flag)];
      await Promise.race([both(), ctx.now()]);
      await ctx.waitForSignal("hold", close);
      return await ctx.waitForSignal("later", flag);
    };
    assert.deepEqual(await play(t, options, code, "hold? job flag=2 second@1 close"), [2, 1]);
  });
}
