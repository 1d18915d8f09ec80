package orbit.sdk;

import io.grpc.Attributes;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientStreamTracer;
import io.grpc.Deadline;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.StatusRuntimeException;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import orbit.api.v1.Orbit;

/** Sends requests, and retries transient errors on the next node. */
final class Failover {
    private static final long OVERLOADED_PAUSE_MS = 1_000;
    private static final Metadata.Key<String> RETRY_AGE = Endpoint.header("orbit-retry-age-ms");
    /** Codes with which a node refuses a request before it has any effect. */
    private static final Set<String> REFUSED = Set.of("NO_LEADER", "OVERLOADED");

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

    /** The options of each attempt. A request that is not idempotent is retried only if it had no effect. */
    record Policy(Supplier<CallOptions> options, boolean idempotent) {}

    /** Sends a request once. It throws StatusRuntimeException if that fails. */
    interface Attempt<Q, R> {
        R send(Channel channel, MethodDescriptor<Q, R> method, CallOptions options, Q request)
                throws InterruptedException;
    }

    Failover(Endpoint endpoint) {
        this.endpoint = endpoint;
        this.channels = endpoint.addresses().stream().map(endpoint::open).toList();
    }

    <Q, R> R call(
            MethodDescriptor<Q, R> method,
            Q request,
            Metadata metadata,
            Policy policy,
            Duration retryFor,
            Attempt<Q, R> attempt)
            throws InterruptedException {
        var backoff = new Backoff();
        Deadline giveUp = null;
        // The first attempt that may have reached a node.
        Long firstSentNanos = null;
        boolean tokenRetried = false;
        while (true) {
            int index = preferred;
            ManagedChannel channel = channels.get(index);
            String token = endpoint.readToken();
            Metadata headers = Endpoint.headers(token);
            headers.merge(metadata);
            long sentNanos = System.nanoTime();
            if (firstSentNanos != null) {
                headers.put(RETRY_AGE, Long.toString(TimeUnit.NANOSECONDS.toMillis(sentNanos - firstSentNanos)));
            }
            var detector = new SendDetector();
            OrbitException error;
            try {
                CallOptions options = policy.options().get().withStreamTracerFactory(detector);
                return attempt.send(Endpoint.withHeaders(channel, headers), method, options, request);
            } catch (StatusRuntimeException e) {
                error = OrbitException.of(
                        e.getStatus(), e.getTrailers(), endpoint.addresses().get(index));
            }
            if (Thread.interrupted()) {
                throw new InterruptedException();
            }
            if (channel.isShutdown()) {
                throw new IllegalStateException("the client is closed", error);
            }
            if (error.unauthenticated() && !tokenRetried && endpoint.tokenDiffers(token)) {
                tokenRetried = true;
                continue;
            }
            if (isPermanent(error)) {
                throw error;
            }
            preferred = (index + 1) % channels.size();
            // gRPC's own backoff grows to two minutes.
            channel.resetConnectBackoff();
            giveUp = giveUp == null ? Deadline.after(retryFor.toMillis(), TimeUnit.MILLISECONDS) : giveUp;
            boolean noEffect = REFUSED.contains(error.code())
                    || !detector.sent && error.code().equals("UNAVAILABLE");
            if (firstSentNanos == null && !noEffect && statesAge(request)) {
                firstSentNanos = sentNanos;
            }
            Deadline next = policy.options().get().getDeadline();
            if (giveUp.isExpired() || next != null && next.isExpired() || !policy.idempotent() && !noEffect) {
                throw error;
            }
            Thread.sleep(backoff.nextMs() + (error.code().equals("OVERLOADED") ? OVERLOADED_PAUSE_MS : 0));
        }
    }

    /** The repeat of a waiting start states its age, so that the node does not start an expired execution again. */
    private static boolean statesAge(Object request) {
        return request instanceof Orbit.StartExecutionRequest start && start.hasWaitMs();
    }

    static boolean isPermanent(OrbitException error) {
        return error.fromNode() && !TRANSIENT.contains(error.code());
    }

    void close() {
        channels.forEach(ManagedChannel::shutdownNow);
    }

    /** Notes whether an attempt reached a connection. */
    private static final class SendDetector extends ClientStreamTracer.Factory {
        volatile boolean sent;

        @Override
        public ClientStreamTracer newClientStreamTracer(ClientStreamTracer.StreamInfo info, Metadata headers) {
            return new ClientStreamTracer() {
                @Override
                public void streamCreated(Attributes transport, Metadata streamHeaders) {
                    sent = true;
                }
            };
        }
    }
}
