// A worker whose handler makes the mistake that its input names.
import { Failure, Worker } from "orbit-sdk";
import { logger, version } from "./support.js";

const raise = (error) => {
  throw error;
};
const aborted = (signal) => new Promise((resolve) => signal.addEventListener("abort", resolve));
const mistakes = {
  callback: () => new Promise(() => setImmediate(raise, new RangeError("in a callback"))),
  rejection: ({ signal }) => {
    void Promise.reject(new Failure("FLOATING", { retryable: false }));
    return aborted(signal);
  },
  listener: ({ signal }) => {
    signal.addEventListener("abort", () => raise(new Error("in a listener")));
    return aborted(signal).then(() => new Promise(setImmediate));
  },
  late: () => void setImmediate(raise, new Error("after the result")),
  getter: () => raise(Object.defineProperty(new Error(), "message", { get: () => raise(new Error()) })),
  stuck: () => new Promise(() => setInterval(() => {}, 1_000)),
};

process.on("SIGUSR2", () => raise(new Error("the application's own error")));
const worker = new Worker(process.argv[2], { logger: { ...logger, warn: () => raise(new Error("broken logger")) } });
worker.task("task", { version }, (name, ctx) => mistakes[name](ctx));
await worker.run({ graceMs: 0, exitAfterMs: 0 });
