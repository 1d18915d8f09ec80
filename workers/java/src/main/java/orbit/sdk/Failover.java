package orbit.sdk;

import io.grpc.Deadline;
import io.grpc.ManagedChannel;
import io.grpc.MethodDescriptor;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;

/** Sends idempotent requests, and retries transient errors on the next node. */
final class Failover {
    private static final long REQUEST_TIMEOUT_MS = 15_000;
    private static final long OVERLOADED_PAUSE_MS = 1_000;
    private static final Set<String> TRANSIENT = Set.of(
            "NO_LEADER",
            "OVERLOADED",
            "OUTCOME_UNKNOWN",
            "INTERNAL",
            "STORAGE_ERROR",
            "UNAVAILABLE",
            "DEADLINE_EXCEEDED",
            "CANCELLED",
            "UNKNOWN");

    private final Endpoint endpoint;
    private final List<ManagedChannel> channels;
    private volatile int preferred;

    Failover(Endpoint endpoint) {
        this.endpoint = endpoint;
        this.channels = endpoint.addresses().stream().map(endpoint::open).toList();
    }

    /** The node may hold the request for {@code waitMs}. */
    <Q, R> R call(MethodDescriptor<Q, R> method, Q request, long waitMs, Duration retryFor, String traceparent)
            throws InterruptedException {
        var backoff = new Backoff();
        Deadline giveUp = null;
        while (true) {
            int index = preferred;
            ManagedChannel channel = channels.get(index);
            try {
                Deadline deadline = Deadline.after(REQUEST_TIMEOUT_MS + waitMs, TimeUnit.MILLISECONDS);
                return endpoint.call(channel, method, request, deadline, traceparent);
            } catch (OrbitException e) {
                if (Thread.interrupted()) {
                    throw new InterruptedException();
                }
                if (channel.isShutdown()) {
                    throw new IllegalStateException("the client is closed", e);
                }
                if (!TRANSIENT.contains(e.code())) {
                    throw e;
                }
                preferred = (index + 1) % channels.size();
                // gRPC's own backoff grows to two minutes.
                channel.resetConnectBackoff();
                giveUp = giveUp == null ? Deadline.after(retryFor.toMillis(), TimeUnit.MILLISECONDS) : giveUp;
                if (giveUp.isExpired()) {
                    throw e;
                }
                Thread.sleep(backoff.nextMs() + (e.code().equals("OVERLOADED") ? OVERLOADED_PAUSE_MS : 0));
            }
        }
    }

    void close() {
        channels.forEach(ManagedChannel::shutdownNow);
    }
}
