// Functions for `orbit test`.
import assert from "node:assert/strict";
import { writeSync } from "node:fs";
import { Failure, signalRef, taskRef, Worker } from "../../dist/src/index.js";

const version = "1.0.0";
const worker = new Worker("127.0.0.1:1");
const [refund, quit] = [taskRef("refund", { version }), signalRef("quit")];
const body = () => assert.fail("no body runs in a test");

worker.function("outer", { version }, async (_, ctx) => {
  let cents = 0;
  await ctx.scope("quote", async () => void (cents = await ctx.step("price", body)));
  return ctx.step("pay", body, cents);
});

const [left, right] = [signalRef("left"), signalRef("right")];
worker.function("rivals", { version, uses: [left, right] }, async (_, ctx) => {
  const take = async (signal) => await ctx.waitForSignal(signal.name, signal);
  await ctx.sleep("buffer", "1s");
  const chosen = Promise.race([take(left), take(right)]);
  await ctx.publish("status", "waiting");
  const race = ctx.race("next", {
    left: () => ctx.waitForSignal("wait", left),
    right: () => ctx.waitForSignal("wait", right),
  });
  const first = await chosen;
  await ctx.publish("status", "chosen");
  return [first, (await race).value];
});

const [book, unbook] = [taskRef("book", { version }), taskRef("unbook", { version })];
const listen = async (ctx) => await ctx.publish("left", await ctx.waitForSignal("left", left));

// The race ends only after the task of its loser, together with a step beside it.
worker.function("slow_loser", { version, uses: [book, unbook, left] }, async (_, ctx) => {
  const race = async () => {
    const { winner } = await ctx.race("race", {
      book: async () => {
        await ctx.call("book", book, {}, { compensate: unbook });
        await ctx.step("confirm", body);
      },
      listen: () => listen(ctx),
    });
    await ctx.publish("winner", winner);
  };
  const pay = async () => await ctx.publish("paid", await ctx.step("pay", body, 5));
  await Promise.all([pay(), race()]);
  await ctx.waitForSignal("rest", left);
});

// The race ends while its loser waits for a cancel.
worker.function("cancelling_loser", { version, uses: [refund, left] }, async (_, ctx) => {
  await ctx.sleep("buffer", "1s");
  const { winner } = await ctx.race("race", {
    listen: () => listen(ctx),
    replace: async () => {
      const held = ctx.step("hold", body, 5, { compensate: refund });
      await ctx.publish("status", "holding");
      held.cancel();
      await held.catch(() => {});
      await ctx.step("confirm", body);
    },
  });
  await ctx.publish("winner", winner);
  await ctx.waitForSignal("rest", left);
});

worker.function("basket", { version, uses: [left] }, async (_, ctx) => {
  const items = [];
  const filling = ctx.scope("fill", async () => {
    items.push(await ctx.scope("next", () => ctx.waitForSignal("item", left)));
    await ctx.sleep("day", "1d");
  });
  await ctx.sleep("limit", "1m");
  filling.cancel();
  await ctx.sleep("rest", "1m");
  return items;
});

worker.function("trial", { version, uses: [refund, quit] }, async ({ cents }, ctx) => {
  const { winner } = await ctx.race("period", {
    over: () => ctx.sleep("wait", "30d"),
    quit: () => ctx.waitForSignal("wait", quit),
  });
  if (winner === "quit") throw new Failure("QUIT");
  const paid = await ctx.step("pay", body, cents, { compensate: refund });
  await ctx.step("activate", body, paid);
  return { paid, day: (await ctx.now()).toISOString().slice(0, 10) };
});

worker.function("farewell", { version, uses: [quit] }, async (_, ctx) => {
  const { payload, reply } = await ctx.receiveSignal("quit", quit, { key: "first" });
  await ctx.sleep("notice", "1d");
  await reply("bye");
  return payload;
});

worker.function("noisy", { version }, () => {
  console.log("through the console");
  writeSync(process.stdout.fd, "through the descriptor\n");
  return Date.now();
});

await worker.run();
