// A queue, signals and moves for the tests of consumers.
import assert from "node:assert/strict";
import { signalRef } from "../dist/src/index.js";
import { sharedNode } from "./function-support.js";
import { version } from "./support.js";

const node = sharedNode();
const uses = ["job", "flag", "permit", "close"].map((name) => signalRef(name));
export const [job, flag, permit, close] = uses;
export const WORKERS = { live: {}, replayed: { maxIdleFunctions: 0 } };
export const LIMIT = { timeout: 20_000 };
export const never = () => new Promise(() => {});
export const closed = (ctx) => ctx.waitForSignal("close", close);
export const ignore = (promise) => promise.catch(() => {});
let functions = 0;

export class Queue {
  #items = [];
  #waiters = [];

  put(item) {
    this.#items.push(item);
    for (const wake of this.#waiters.splice(0)) wake();
  }

  async get() {
    while (this.#items.length === 0) await new Promise((resolve) => this.#waiters.push(resolve));
    return this.#items.shift();
  }
}

export async function start(t, options, code) {
  const worker = node.worker(options);
  const definition = worker.function(`f${functions++}`, { version, uses }, (_, ctx) => code(ctx, new Queue()));
  return await node.start(t, worker, definition);
}

/** A move is `SIGNAL=PAYLOAD`, or `STEP:INPUT` to wait for such a step. */
export async function play(execution, moves) {
  for (const move of moves.split(" ")) {
    const [name, value = 0] = move.split(/[=:]/);
    await (move.includes(":") ? stepOf(execution, name, Number(value)) : execution.signal(name, Number(value)));
  }
}

async function stepOf(execution, name, input) {
  for await (const { event } of execution.stream()) {
    if (event?.type === "StepAdded" && event.step.includes(`.${name}@`) && event.input === input) return;
  }
  assert.fail(`the execution ended without ${name} of ${input}`);
}

/** The payloads of the signals that are open items at the end. */
export async function dropped(execution) {
  await execution.result();
  const { ledgers } = await node.client.stub.getEffects({ executionId: execution.id });
  const numbers = ledgers.flatMap(({ openItems }) => openItems).map(({ id }) => id.split("dropped_signal:")[1]);
  const events = await Array.fromAsync(execution.history({ run: 1 }));
  const signals = events.filter(({ type }) => type === "SignalReceived");
  return signals.filter(({ seq }) => numbers.includes(String(seq))).map(({ payload }) => payload);
}
