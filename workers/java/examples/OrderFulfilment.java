import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import orbit.sdk.Failure;
import orbit.sdk.Worker;

/** The worker for examples/order-fulfilment/order-fulfilment.yaml. Its optional argument is the node's address. */
final class OrderFulfilment {
    private static final Set<String> SERVED_COUNTRIES = Set.of("DE", "FR", "NO", "SE");

    // A real shop passes the idempotency key to its bank or carrier, or stores it in the same transaction as the work.
    private final Map<String, Object> ledger = new ConcurrentHashMap<>();
    private final Worker worker;

    record Item(String order, String sku) {}

    record Payment(String order, long cents) {}

    record Shipment(String order, String country) {}

    record Mail(String to) {}

    private OrderFulfilment(String address) {
        worker = Worker.at(address).id("shop-1");
        idempotent("stock.reserve", Item.class, item -> Map.of("reservation", item.order() + "/" + item.sku()));
        idempotent("stock.release", Item.class, item -> Map.of("released", item.order() + "/" + item.sku()));
        idempotent("payments.charge", Payment.class, payment -> Map.of("charge", "charge-" + payment.order()));
        idempotent("payments.refund", Payment.class, payment -> Map.of("refunded", payment.cents()));
        idempotent("shipping.book", Shipment.class, OrderFulfilment::book);
        idempotent("shipping.cancel", Shipment.class, shipment -> Map.of("cancelled", shipment.order()));
        idempotent("mail.confirm", Mail.class, mail -> Map.of("sent_to", mail.to()));
    }

    public static void main(String[] args) {
        new OrderFulfilment(args.length > 0 ? args[0] : "127.0.0.1:7401").worker.run();
    }

    /** Adds a task whose effect happens once per idempotency key. */
    private <I> void idempotent(String name, Class<I> type, Function<I, Object> effect) {
        worker.task(
                name,
                "1.0.0",
                type,
                (input, ctx) -> ledger.computeIfAbsent(ctx.idempotencyKey(), key -> effect.apply(input)));
    }

    private static Object book(Shipment shipment) {
        if (!SERVED_COUNTRIES.contains(shipment.country())) {
            throw new Failure("DESTINATION_REFUSED", "no parcels to " + shipment.country()).retryable(false);
        }
        return Map.of("parcel", "parcel-" + shipment.order());
    }
}
