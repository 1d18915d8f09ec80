// Type-checked against the packed SDK, and never run.
import { type Execution, type FunctionContext, httpTask, signalRef, taskRef, Worker } from "orbit-sdk";
import { z } from "zod";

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

type Same<A, B> = [A, B] extends [B, A] ? (0 extends 1 & A ? false : true) : false;
/** Compiles only if the value has exactly this type. */
declare function typed<Expected>(): <T>(value: T, ...proof: Same<T, Expected> extends true ? [] : [never]) => void;

class Declined extends Error {}
class Money {
  cents = 0;
  format(): string {
    return "";
  }
}
interface Tree {
  name: string;
  extra: any;
  children?: Tree[];
}
const today = worker.task("today", { version }, () => new Date());

export async function resultsAreJson(ctx: FunctionContext): Promise<void> {
  typed<string>()(await ctx.step("date", () => new Date()));
  typed<{ at: string[]; n: number }>()(await ctx.step("nested", async (n) => ({ at: [new Date()], n }), 1 as number));
  typed<{ cents: number }>()(await ctx.step("class", () => new Money()));
  typed<number | null>()(await ctx.step("missing", () => [1].find(Boolean)));
  typed<string>()(await ctx.call("task", today, null));
  typed<string>()(await ctx.scope("scope", () => ctx.now()));
  typed<string | null>()((await ctx.race("race", { a: () => ctx.now(), b: () => ctx.sleep("nap", 1) })).value);
  typed<string>()(
    await ctx.repeat("result", 0, (n) => (n ? { done: true, value: new Date() } : { done: false, value: 1 })),
  );
  await ctx.repeat("state", new Date(), (at) => ({ done: at.startsWith("2"), value: new Date(at) }));
  const output = z.coerce.date();
  typed<Date>()(await ctx.step("schema", () => new Date(), { output }));
  typed<Date>()(await ctx.step("schema", (ms) => new Date(ms), 1, { output }));
  typed<Date>()(await ctx.scope("schema", () => ctx.now(), { output, retry: { nonRetryable: [Declined, "GONE"] } }));
  typed<number | null>()(await ctx.step("late", () => Number(1), { late: "skip", compensate: today }));
  typed<string>()(await ctx.start("child", child, 1));
  // @ts-expect-error: a date is not a string
  const date: Date = await ctx.step("date", () => new Date());
  // @ts-expect-error: the node knows only error codes
  await ctx.call("task", today, date, { retry: { nonRetryable: [Declined] } });
}

export async function otherResultsKeepTheirTypes<I, T>(
  ctx: FunctionContext,
  input: I,
  body: (input?: I) => Promise<T>,
) {
  const generic: T[] = [
    await ctx.step("plain", () => body()),
    await ctx.step("input", (it) => body(it), input),
    await ctx.scope("scope", () => body()),
    await ctx.repeat<number, T>("loop", 0, async () => ({ done: true, value: await body() })),
    (await ctx.race("race", { only: () => body() })).value,
  ];
  await ctx.repeat("state", input, async (state) => ({ done: !(await body(state)), value: state }));
  await ctx.repeat("list", [], (names: string[]) => ({ done: names.length > 1, value: [...names, "a"] }));
  typed<number>()(await ctx.repeat("sum", 0, async (sum) => ({ done: sum > 1, value: sum + 1 })));
  typed<number>()(await ctx.repeat<number>("sum", 0, (sum) => ({ done: true, value: sum })));
  const literal: { kind: "a" | "b" } = await ctx.step("literal", () => ({ kind: "a" }));
  const tuple: [string, number] = await ctx.scope("tuple", async () => ["a", 1]);
  const inferred: { kind: "a" | "b"; n: number } = await ctx.step("literal", (n) => ({ kind: "a", n }), 1);
  typed<Tree>()(await ctx.step<Tree>("tree", () => ({ name: "", extra: 1 })));
  typed<string>()(await ctx.step("key", (it) => it.key, { key: "a" }));
  typed<number>()(await ctx.step("any", (it) => Number(it), JSON.parse("1")));
  typed<void>()(await ctx.step("nothing", async () => {}));
  return [generic, literal, tuple, inferred];
}
