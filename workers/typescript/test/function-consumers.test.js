// The signals that are listed when the end stops the consumer of a queue that several listeners fill.
import assert from "node:assert/strict";
import { test } from "node:test";
import { signalRef } from "../dist/src/index.js";
import { eventOf, sharedNode } from "./function-support.js";
import { deferred, version } from "./support.js";

const node = sharedNode();
const uses = ["job", "flag", "permit", "close"].map((name) => signalRef(name));
const [job, flag, permit, close] = uses;
const WORKERS = { live: {}, replayed: { maxIdleFunctions: 0 } };
const LIMIT = { timeout: 20_000 };
let functions = 0;

/** Each move is a signal to send, a step to wait for, or `release`. Returns the waits that the first run has listed. */
async function play(t, options, code, moves, release) {
  const worker = node.worker(options);
  const execution = await node.start(t, worker, worker.function(`f${functions++}`, { version, uses }, code));
  for (const move of moves.split(" ")) {
    if (move === "release") release();
    else await (move.includes("@") ? eventOf(execution, "StepAdded", `main.${move}`) : execution.signal(move, 1));
  }
  await execution.result();
  const events = await Array.fromAsync(execution.history({ run: 1 }));
  const listed = events.filter(({ type, step }) => type === "StepAdded" && step.includes(".unhandled_signal@"));
  return listed.map(({ input }) => input.slice("main.".length)).join(" ");
}

async function on(ctx, signal, handle) {
  for (;;) await handle(await ctx.waitForSignal(signal.name, signal));
}

/** The signals `job` and `flag` are items, and each has a debit and a credit. The signal `permit` may come between. */
async function transfers(ctx, between) {
  const items = [];
  let permits = 0;
  let changed = deferred();
  const notify = () => changed.resolve();
  const change = () => (changed = deferred()).promise;
  for (const signal of [job, flag]) void on(ctx, signal, (item) => notify(items.push(item)));
  if (between !== "approval") void on(ctx, permit, () => notify(permits++));
  if (between === "gate") while (permits === 0) await change();
  for (let count = 1; ; count++) {
    while (items.length === 0) await change();
    await ctx.step("debit", (it) => it, items.shift());
    void ctx.publish("debited", count);
    if (between === "next item") while (items.length === 0) await change();
    if (between === "permit") while (permits < count) await change();
    if (between === "approval") await ctx.waitForSignal("permit", permit);
    await ctx.step("credit", (it) => it, count);
    void ctx.publish("credited", count);
  }
}

/** The wait in the middle of an item, the moves, and the listed waits. */
const TRANSFERS = [
  ["next item", "job debited@1 flag debited@2", "job@1 flag@1"],
  ["next item", "job debited@1 job debited@2", "job@1 job@2"],
  ["permit", "job debited@1 flag", "job@1 flag@1"],
  ["permit", "job debited@1 permit credited@1 flag debited@2", "flag@1"],
  ["permit", "job debited@1 flag permit debited@2", "job@1 flag@1 permit@1"],
  ["permit", "job debited@1 flag permit debited@2 permit credited@2", ""],
  ["approval", "job debited@1 flag permit debited@2", "job@1 flag@1"],
  ["approval", "job debited@1 permit credited@1 flag debited@2", "flag@1"],
  ["approval", "job debited@1 permit credited@1", ""],
  ["gate", "permit job credited@1 flag credited@2", ""],
];

for (const [mode, options] of Object.entries(WORKERS)) {
  for (const [between, moves, expected] of TRANSFERS) {
    test(`a consumer lists the signals since it was idle: ${between}, ${moves}, ${mode}`, LIMIT, async (t) => {
      const code = async (_, ctx) => {
        if (ctx.run > 1) return;
        void transfers(ctx, between);
        await ctx.waitForSignal("close", close);
        if (mode !== "live") await ctx.continueAsNew(() => null);
      };
      assert.equal(await play(t, options, code, `${moves} close`), expected);
    });
  }

  test(`a consumer lists the item of a second listener that has arrived during a step, ${mode}`, LIMIT, async (t) => {
    const isQueued = deferred();
    const code = async (_, ctx) => {
      const [first, second] = [deferred(), deferred()];
      void on(ctx, job, first.resolve);
      void on(ctx, flag, (item) => (second.resolve(item), ctx.step("confirm", () => isQueued.resolve())));
      void (async () => {
        for (const item of [first, second]) {
          await item.promise;
          await ctx.step("debit", () => isQueued.promise);
          if (item === second) await deferred().promise;
        }
      })();
      await ctx.waitForSignal("close", close);
    };
    assert.equal(await play(t, options, code, "job debit@1 flag debit@2 close"), "job@1 flag@1");
  });
}

/** The moves, and the listed waits. The listener of `flag` checks its item, and `permit` is only a setting. */
const OTHER_LISTENERS = {
  "checked after the wakeup": ["job stuck@1 flag release flag@2", "job@1 flag@1"],
  "checked during the wakeup": ["flag check@1 job stuck@1 release flag@2", "flag@1 job@1"],
  "earlier setting": ["permit permit@2 job stuck@1", "job@1"],
  "later setting": ["job stuck@1 permit permit@2", "job@1 permit@1"],
};

for (const [mode, options] of Object.entries(WORKERS)) {
  for (const [title, [moves, expected]] of Object.entries(OTHER_LISTENERS)) {
    for (const end of ["signal", "race", "helper"]) {
      test(`a stopped consumer lists the signals of other listeners: ${title}, ${end}, ${mode}`, LIMIT, async (t) => {
        const isReleased = deferred();
        const code = async (_, ctx) => {
          const first = deferred();
          void on(ctx, job, first.resolve);
          void on(ctx, flag, async (item) => (await ctx.step("check", () => isReleased.promise), first.resolve(item)));
          void on(ctx, permit, (value) => ctx.publish("setting", value));
          void (async () => {
            await ctx.publish("stuck", await first.promise);
            await deferred().promise;
          })();
          const closed = async () => await ctx.waitForSignal("close", close);
          if (end === "race") await ctx.race("end", { closed, day: () => ctx.sleep("day", "1d") });
          else await (end === "helper" ? Promise.race([closed()]) : ctx.waitForSignal("close", close));
        };
        assert.equal(await play(t, options, code, `${moves} close`, isReleased.resolve), expected);
      });
    }
  }

  for (const [starter, expected] of Object.entries({ listener: "job@1", promise: "job@1 permit@1", main: "" })) {
    test(`an endless poll lists a setting only behind a listener's gate: ${starter}, ${mode}`, LIMIT, async (t) => {
      const code = async (_, ctx) => {
        const isStarted = deferred();
        const poll = async () => {
          if (starter !== "listener") await isStarted.promise;
          for (let count = 0; ; count++) await ctx.sleep("pause", count < 30 ? 1 : "1d");
        };
        void (async () => {
          for (;;) await ctx.publish("setting", await ctx.waitForSignal("permit", permit));
        })();
        void (starter === "listener" ? on(ctx, job, () => void poll()) : poll());
        if (starter === "promise") void on(ctx, job, isStarted.resolve);
        if (starter === "main") isStarted.resolve(await ctx.waitForSignal("start", job));
        await ctx.waitForSignal("close", close);
      };
      assert.equal(await play(t, options, code, "job pause@31 permit permit@2 close"), expected);
    });
  }
}
