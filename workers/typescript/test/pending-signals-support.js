// Runs a function up to its end, and reports what has become of the signals of its background code.
import { signalRef } from "../dist/src/index.js";
import { eventOf, sharedNode } from "./function-support.js";
import { serve, version } from "./support.js";

const node = sharedNode();
export const uses = ["job", "pause", "resume", "tick", "close"].map((name) => signalRef(name));
const [job, , , , close] = uses;
export const LIMIT = { timeout: 60_000 };
const PROBE = "probe";
let count = 0;

export const next = (ctx, options) => ctx.waitForSignal("job", job, options);
export const work = (ctx, input) => ctx.step("work", (it) => it, input);
export const closed = async (ctx) => void (await ctx.waitForSignal("close", close));

export async function on(ctx, signal, handle) {
  for (;;) await handle(await ctx.waitForSignal(signal.name, signal));
}

/**
 * Runs `body`, and ends with its result. Each move is a signal to send, or a step to wait for. Returns that result, the
 * number of open items, and the first `job` that the next run receives.
 */
export async function play(t, { end, isRestarted }, body, moves) {
  const name = `f${count++}`;
  const code = async (input, ctx) => {
    if (ctx.run > 1) return [input, await ctx.waitForSignal("later", job)];
    const value = (await body(ctx)) ?? null;
    return end === "return" ? [value, PROBE] : ctx.continueAsNew(() => value);
  };
  const define = (worker) => worker.function(name, { version, uses }, code);
  const first = node.worker();
  const execution = await node.start(t, first, define(first));
  for (const move of moves.split(" ")) {
    const [signal, payload = "null"] = move.split("=");
    if (move.includes("@")) await eventOf(execution, "StepAdded", `main.${move}`);
    else await execution.signal(signal, JSON.parse(payload));
  }
  if (isRestarted) {
    await execution.stopWorker();
    const second = node.worker({ maxIdleFunctions: 0 });
    define(second);
    serve(t, second);
  }
  await execution.signal("close");
  if (end !== "return") {
    await eventOf(execution, "StepAdded", "main.later@1");
    // The run has ended already if a signal has gone back.
    await execution.signal("job", PROBE).catch(() => {});
  }
  const [result, received] = await execution.result();
  const { ledgers } = await node.client.stub.getEffects({ executionId: execution.id, run: 1 });
  const items = ledgers[0].openItems.filter(({ kind }) => kind === "dropped_signal").length;
  return { result, items, back: received === PROBE ? null : received };
}
