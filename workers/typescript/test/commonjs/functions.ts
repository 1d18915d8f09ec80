// Type-checked against the packed SDK, and never run.
import { type Execution, httpTask, signalRef, taskRef, Worker } from "orbit-sdk";

const worker = new Worker("127.0.0.1:7401");
const version = "1.0.0";
const count = taskRef<string, number>("count", { version });
const approved = signalRef<{ by: string }>("approved");
const ask = signalRef<string, number>("ask");
const child = worker.function("child", { version }, async (n: number, ctx) => (n > 0 ? ctx.continueAsNew(n - 1) : ""));

worker.function("typed", { version, uses: [count, approved, child, httpTask] }, async (text: string, ctx) => {
  const numbers: number[] = await Promise.all([
    ctx.step("plain", async () => 1),
    ctx.step("input", (input, task) => input.length + task.attempt, text, { key: 1 }),
    ctx.call("task", count, await ctx.call("child", child, 1), { compensate: { target: child, always: true } }),
    ctx.scope("scope", () => ctx.now().then(Number)),
    ctx.repeat("count", 0, (n) => ({ done: n > 3, value: n + 1 })),
  ]);
  const last: string = await ctx.repeat("loop", 0, (n) =>
    n > 3 ? { done: true, value: "end" } : { done: false, value: n + 1 },
  );
  // @ts-expect-error: the wrong input
  await ctx.call("task", count, 1);
  // @ts-expect-error: the body needs an input
  await ctx.step("input", (n: number) => n);
  // @ts-expect-error: a skipped step returns null
  numbers.push(await ctx.call("task", count, last, { late: "skip" }));
  // @ts-expect-error: a late step returns null in a trial replay
  numbers.push(await ctx.call("task", count, last, { late: "run" }));
  // @ts-expect-error: the wrong payload
  await ctx.sendSignal("send", approved, "other", { by: 1 });
  // @ts-expect-error: a sleep has no retries
  await ctx.sleep("nap", "1s", { retry: {} });
  const message = await ctx.receiveSignal("ask", ask);
  await message.reply(message.payload.length);
  // @ts-expect-error: the wrong reply
  await message.reply(message.payload);
  const first = await ctx.race("race", { a: () => ctx.waitForSignal("wait", approved), b: () => 1 });
  return first.winner === "a" ? first.value.by : first.value.toFixed();
});

export async function send(execution: Execution): Promise<string> {
  // @ts-expect-error: the wrong payload
  await execution.signalAndWait(ask, 1);
  await execution.signalAndWait("ask", 1);
  return (await execution.signalAndWait(ask, "text")).toFixed();
}
