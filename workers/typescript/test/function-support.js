import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { after, before } from "node:test";
import { Worker } from "../dist/src/index.js";
import { DevNode } from "../dist/src/testing.js";
import { logger, orbit, serve, version } from "./support.js";

/** A node for all tests of a file. Its data must be consistent at the end. */
export function sharedNode(args) {
  const shared = {
    worker: (options) => new Worker(shared.address, { logger, ...options }),
    /** Deploys the function, runs its worker and starts an execution. */
    async start(t, worker, definition, input) {
      await shared.client.deploy(definition);
      const stop = serve(t, worker);
      return Object.assign(await shared.client.start(definition.name, input), { stopWorker: stop });
    },
  };
  let node;
  const start = async () => Object.assign(shared, (node = await DevNode.start({ args })));
  before(() => (shared.ready = start()));
  after(async () => {
    try {
      await shared.beforeStop?.();
      execFileSync(orbit, ["admin", "check", "--address", `http://${node.httpAddress}`], { encoding: "utf8" });
    } finally {
      await node.stop();
    }
  });
  return shared;
}

/** A ledger that applies each idempotency key once. `calls` also has the repeats. */
export class Bank {
  calls = [];
  #ledger = new Map();

  charge = (cents, { idempotencyKey }) => {
    this.calls.push(cents);
    this.#ledger.set(idempotencyKey, cents);
    return cents;
  };

  get charges() {
    return [...this.#ledger.values()];
  }

  refundTask(worker) {
    return worker.task("refund", { version }, (charged) => this.#ledger.delete(charged.idempotency_key));
  }
}

/** Waits for the first event of this type, optionally of one step. */
export async function eventOf(execution, type, step) {
  for await (const { event } of execution.stream()) {
    if (event?.type === type && (!step || event.step === step)) return event;
    assert.ok(event?.type !== "StepSuspended" || step, `suspended: ${event?.error?.message}`);
  }
  assert.fail(`the execution ended without ${type} of ${step}`);
}

export async function eventsOf(execution, type) {
  const events = [];
  for await (const event of execution.history()) if (event.type === type) events.push(event);
  return events;
}

/**
 * One worker for all tests of a file, which replays the code after each wait. `effects` has the names of the steps
 * that have run, by execution.
 */
export function sharedWorker(node, uses, programs) {
  const [effects, warnings, shutdown] = [new Map(), [], new AbortController()];
  const note = (name, { executionId }) => void effects.get(executionId).push(name);
  const definitions = {};
  let running;
  let count = 0;
  before(async () => {
    await node.ready;
    const worker = node.worker({ maxIdleFunctions: 0, logger: { info() {}, warn: (line) => warnings.push(line) } });
    const refund = worker.task("refund", { version }, (_, task) => note("refund", task));
    for (const [name, program] of Object.entries(programs)) {
      const { code = program, ...options } = program;
      const handler = (input, ctx) => {
        const act = (effect, more) => ctx.step(effect, note, effect, more);
        return code({ ctx, input, act, note, refund, definitions });
      };
      definitions[name] = worker.function(name, { version, uses: [refund, ...uses], ...options }, handler);
    }
    running = worker.run({ signal: shutdown.signal, graceMs: 0 });
  });
  async function start(name, input = null) {
    const id = `${name}-${count++}`;
    effects.set(id, []);
    await node.client.deploy(definitions[name]);
    return Object.assign(await node.client.start(name, input, { id }), { effects: effects.get(id) });
  }
  node.beforeStop = () => (shutdown.abort(), running);
  return { start, warnings };
}
