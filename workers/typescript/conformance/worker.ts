// The worker that docs/conformance.md specifies.
import { appendFileSync, existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Failure, Worker } from "orbit-sdk";
import { z } from "zod";
import { interpret, uses } from "./function.js";

const POLL_MS = 20;
const version = "1.0.0";
const { env } = process;

const Wait = z.object({ ms: z.int(), until: z.string().optional(), log: z.string().optional() });
const Beat = z.object({ count: z.int(), fail: z.boolean().optional() });
const Fail = z.object({
  mode: z.enum(["failure", "exception", "invalid_output"]),
  code: z.string().default("FAILED"),
  message: z.string().default(""),
  retryable: z.boolean().optional(),
  unknown: z.boolean().optional(),
  details: z.unknown().optional(),
  retry_after_ms: z.int().optional(),
});

/** Logs the start, then yields pauses until the wait is over. */
function* pauses({ ms, until, log }: z.infer<typeof Wait>): Generator<number> {
  if (log) appendFileSync(log, "started\n");
  const end = performance.now() + ms;
  for (let left = ms; left > 0 && !(until && existsSync(until)); left = end - performance.now()) {
    yield Math.min(left, POLL_MS);
  }
}

const worker = new Worker(env.ORBIT_ADDRESSES ?? "127.0.0.1:7401", {
  id: env.ORBIT_WORKER_ID ?? "conformance-typescript",
  slots: Number(env.ORBIT_SLOTS ?? 4),
  sessionFile: env.ORBIT_SESSION_FILE,
});

worker.task("echo", { version }, (input) => input);

worker.task("fail", { version, input: Fail }, ({ mode, code, retry_after_ms: retryAfterMs, ...options }) => {
  if (mode === "invalid_output") return NaN;
  throw mode === "failure" ? new Failure(code, { ...options, retryAfterMs }) : new Error(options.message);
});

worker.task("sleep", { version, input: Wait }, async (wait, { signal }) => {
  try {
    for (const ms of pauses(wait)) await sleep(ms, undefined, { signal });
    return "slept";
  } finally {
    if (signal.aborted && wait.log) appendFileSync(wait.log, "cancelled\n");
  }
});

worker.task("block", { version, input: Wait }, (wait) => {
  const neverNotified = new Int32Array(new SharedArrayBuffer(4));
  for (const ms of pauses(wait)) Atomics.wait(neverNotified, 0, 0, ms);
  return "blocked";
});

worker.task("beat", { version, input: Beat }, ({ count, fail }, ctx) => {
  for (let n = 1; n <= count; n++) ctx.heartbeat({ n });
  if (fail) throw new Failure("BEAT_FAILED");
  return ctx.lastDetails;
});

worker.task("big", { version, input: z.object({ bytes: z.int() }) }, ({ bytes }) => "x".repeat(bytes));

worker.function("interpret", { version: "1.1.0", alsoServes: [version], uses }, interpret);

await worker.run({ graceMs: Number(env.ORBIT_GRACE_MS ?? 30_000) });
