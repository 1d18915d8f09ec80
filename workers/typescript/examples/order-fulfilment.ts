// The worker for examples/order-fulfilment/order-fulfilment.yaml.
// Usage: node dist/examples/order-fulfilment.js [HOST:PORT]
import { Failure, type Schema, Worker } from "orbit-sdk";
import { z } from "zod";

const SERVED_COUNTRIES = new Set(["DE", "FR", "NO", "SE"]);

const Order = z.object({ order: z.string() });
const Item = Order.extend({ sku: z.string() });
const Payment = Order.extend({ cents: z.int() });
const Shipment = Order.extend({ country: z.string() });
const Mail = Order.extend({ to: z.string() });

const worker = new Worker(process.argv[2] ?? "127.0.0.1:7401", { id: "shop-1" });

// A real shop passes the idempotency key to its bank or carrier, or stores it in the same transaction as the work.
const ledger = new Map<string, object>();

/** Adds a task whose effect happens once per idempotency key. */
function idempotent<I>(name: string, input: Schema<I>, effect: (input: I) => object): void {
  worker.task(name, { version: "1.0.0", input }, (request, { idempotencyKey }) => {
    const result = ledger.get(idempotencyKey) ?? effect(request);
    ledger.set(idempotencyKey, result);
    return result;
  });
}

idempotent("stock.reserve", Item, ({ order, sku }) => ({ reservation: `${order}/${sku}` }));
idempotent("stock.release", Item, ({ order, sku }) => ({ released: `${order}/${sku}` }));
idempotent("payments.charge", Payment, ({ order, cents }) => ({ charge: `charge-${order}`, cents }));
idempotent("payments.refund", Payment, ({ cents }) => ({ refunded: cents }));
idempotent("shipping.book", Shipment, ({ order, country }) => {
  if (SERVED_COUNTRIES.has(country)) return { parcel: `parcel-${order}` };
  throw new Failure("DESTINATION_REFUSED", { message: `no parcels to ${country}`, retryable: false });
});
idempotent("shipping.cancel", Order, ({ order }) => ({ cancelled: order }));
idempotent("mail.confirm", Mail, ({ to }) => ({ sent_to: to }));

await worker.run();
