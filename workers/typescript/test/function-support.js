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
  before(async () => Object.assign(shared, (node = await DevNode.start({ args }))));
  after(async () => {
    try {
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
