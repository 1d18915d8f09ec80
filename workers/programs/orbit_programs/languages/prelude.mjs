// The worker, types and bodies that all generated TypeScript programs share. It is copied beside their module.
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { appendFileSync } from "node:fs";
import { Client, currentContext, Failure, signalRef, taskRef, Worker } from "orbit-sdk";
import { z } from "zod";

const { env } = process;
const address = env.PROGRAMS_ADDRESS ?? "127.0.0.1:7401";
const version = "1.0.0";
const slots = Number(env.PROGRAMS_SLOTS ?? 1);
const worker = new Worker(address, { slots, id: env.PROGRAMS_WORKER, sessionFile: env.PROGRAMS_SESSION });
const functions = [];

export const DUE = new Date("2030-01-02T00:00:00Z");
export const Order = z.object({ run: z.number(), value: z.number(), id: z.string().default("") });
export const NumberedOrder = Order.extend({ id: z.string().default(() => randomBytes(6).toString("hex")) });
export const DescribedOrder = Order.describe("An order of a customer");
export const DescribedNumberedOrder = NumberedOrder.describe("An order of a customer");
const Quote = z.object({ value: z.number(), due: z.coerce.date() });

export const Charge = (label, value, order) => ({ label, value, order });
export const Charge2 = (label, value, order) => ({ label, value, order, note: undefined });

function record(effect) {
  const { executionId: execution, idempotencyKey: key } = currentContext();
  appendFileSync(env.PROGRAMS_LEDGER, `${JSON.stringify({ execution, key, ...effect })}\n`);
}

export function charge({ label, value, order }) {
  record({ label, value, order });
  return (value * 31 + 7) % 9973;
}

export function quote(input) {
  return { value: charge(input), due: DUE };
}

export function decline(input) {
  charge(input);
  throw new Failure("DECLINED", { retryable: false });
}

worker.task("quote", { version }, quote);
export const quoteTask = taskRef("quote", { version, output: Quote });
export const chargeTask = worker.task("charge", { version }, charge);
export const refund = worker.task("refund", { version }, (step) => record({ refunds: step.idempotency_key }));

const numbered = (name) => signalRef(name, { payload: z.number() });
export const [left, right, note, go, stop, item] = ["left", "right", "note", "go", "stop", "item"].map(numbered);
export const [vote, bid, spare, part] = ["vote", "bid", "spare", "part"].map(numbered);
export const dated = signalRef("dated", { payload: Quote });

/** Registers a function. A refusal must not keep the other programs from running. */
export function program(name, options, code) {
  const uses = [chargeTask, quoteTask, refund, left, right, note, go, stop, item, vote, bid, spare, part, dated];
  try {
    functions.push(worker.function(name, { version, uses, ...options }, code));
  } catch ({ message }) {
    const refused = () => Promise.reject(new Failure("REFUSED", { message }));
    functions.push(worker.function(name, { version, uses }, refused));
  }
}

export async function serve() {
  const client = new Client(address);
  const errors = {};
  for (const definition of env.PROGRAMS_DEPLOY ? functions : []) {
    await client.deploy(definition).catch(({ message }) => (errors[definition.name] = message));
  }
  console.log(JSON.stringify(errors));
  await once(process.stdin, "data");
  await worker.run();
}
