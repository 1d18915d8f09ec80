// An order as a durable function. It serves its payment tasks; any other worker can serve the shipping tasks.
import { Client, type CompensationInput, Failure, signalRef, taskRef, Worker } from "orbit-sdk";
import { z } from "zod";

const address = process.env.ORBIT_ADDRESSES ?? "127.0.0.1:7401";
const version = "1.0.0";
const worker = new Worker(address);

const Order = z.object({ items: z.array(z.object({ sku: z.string(), cents: z.int() })) });
const reviewed = signalRef("reviewed", { payload: z.object({ approved: z.boolean() }) });
const book = taskRef<{ sku: string }, string>("shipping.book", { version });
const recall = taskRef<CompensationInput<{ sku: string }, string>, null>("shipping.recall", { version });
const hasArrived = taskRef<string[], boolean>("shipping.has_arrived", { version });
const charge = worker.task("cards.charge", { version, input: z.int() }, (_, task) => task.idempotencyKey);
const refund = worker.task("cards.refund", { version }, (charged: CompensationInput<number, string>) => {
  console.log(`refunding ${charged.input} cents of ${charged.idempotency_key}`);
});

const uses = [charge, refund, book, recall, hasArrived, reviewed];
const options = { version, input: Order, uses, stableKeys: true };
const order = worker.function("purchase", options, async ({ items }, ctx) => {
  const cents = await ctx.step("price", (all) => all.reduce((sum, item) => sum + item.cents, 0), items);
  await ctx.call("pay", charge, cents, { compensate: { target: refund, onFailure: "suspend" } });
  if (cents > 100_000) {
    const review = await ctx.race("review", {
      verdict: () => ctx.waitForSignal("wait", reviewed),
      expiry: () => ctx.sleep("wait", "3d"),
    });
    if (review.winner === "expiry" || !review.value.approved) throw new Failure("NOT_APPROVED");
  }
  // If a parcel cannot be recalled, the refund waits for an operator.
  const compensate = { target: recall, onFailure: "suspend" } as const;
  const parcels = await Promise.all(items.map(({ sku }) => ctx.call("ship", book, { sku }, { compensate })));
  await ctx.publish("parcels", parcels);
  const hours = await ctx.repeat("track", 0, async (waited) => {
    await ctx.sleep("pause", "1h");
    return { done: await ctx.call("ask", hasArrived, parcels), value: waited + 1 };
  });
  return { parcels, hours };
});

const client = new Client(address);
await client.deploy(order);
client.close();
await worker.run();
