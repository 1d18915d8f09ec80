package orbit.sdk;

import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.util.Set;
import java.util.Spliterator;
import java.util.Spliterators;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.Stream;
import java.util.stream.StreamSupport;
import orbit.api.v1.Orbit;
import orbit.api.v1.OrbitServiceGrpc;

/** Follows an execution, and resumes after a broken connection. One thread reads; any thread may close. */
final class UpdateReader extends Spliterators.AbstractSpliterator<ExecutionUpdate> {
    /** Three missed keepalives. A proxy can answer HTTP/2 pings although the node behind it is gone. */
    static final long SILENCE_MS = 45_000;

    private static final Set<String> KINDS = Set.of("event", "heartbeat", "end");
    private static final Failover.Policy POLICY = new Failover.Policy(() -> CallOptions.DEFAULT, true);

    private final Client client;
    /** The request that resumes after the last message. */
    private final Orbit.StreamExecutionRequest.Builder request;

    private final long silenceMs;
    private final Backoff backoff = new Backoff();
    private final CountDownLatch closed = new CountDownLatch(1);
    private ClientCall<Orbit.StreamExecutionRequest, Orbit.ExecutionUpdate> call;
    private Inbox inbox;

    private UpdateReader(Client client, Orbit.StreamExecutionRequest.Builder request, long silenceMs) {
        super(Long.MAX_VALUE, Spliterator.ORDERED | Spliterator.NONNULL);
        this.client = client;
        this.request = request;
        this.silenceMs = silenceMs;
    }

    static Stream<ExecutionUpdate> stream(Client client, Orbit.StreamExecutionRequest.Builder request, long silenceMs) {
        var reader = new UpdateReader(client, request, silenceMs);
        return StreamSupport.stream(reader, false).onClose(reader::close);
    }

    @Override
    public boolean tryAdvance(Consumer<? super ExecutionUpdate> action) {
        boolean continues = false;
        try {
            for (var message = next(); message != null; message = next()) {
                request.setRun(message.getRun()).setFrom(message.getSeq() + 1);
                if (KINDS.contains(message.getKind())) {
                    action.accept(new ExecutionUpdate(message, client.codec()));
                    continues = !message.getKind().equals("end");
                    return true;
                }
            }
            return false;
        } catch (InterruptedException e) {
            throw OrbitException.interrupted(e);
        } finally {
            if (!continues) {
                close();
            }
        }
    }

    /** Null once the reader is closed. */
    private Orbit.ExecutionUpdate next() throws InterruptedException {
        if (call != null && closed.getCount() > 0) {
            try {
                var message = read(silenceMs);
                backoff.reset();
                return message;
            } catch (StatusRuntimeException e) {
                var error = OrbitException.of(e.getStatus(), e.getTrailers(), inbox.address);
                // The next request reads the token again, which may have been rotated.
                if (Failover.isPermanent(error) && !error.unauthenticated()) {
                    throw error;
                }
            }
        }
        if (closed.await(call == null ? 0 : backoff.nextMs(), TimeUnit.MILLISECONDS)) {
            return null;
        }
        try {
            var method = OrbitServiceGrpc.getStreamExecutionMethod();
            return client.call(method, request.build(), new Metadata(), POLICY, this::open);
        } catch (RuntimeException e) {
            if (closed.getCount() > 0) {
                throw e;
            }
            return null;
        }
    }

    /** Includes the first message, so that a node that cannot serve the stream causes a failover. */
    private Orbit.ExecutionUpdate open(
            Channel channel,
            MethodDescriptor<Orbit.StreamExecutionRequest, Orbit.ExecutionUpdate> method,
            CallOptions options,
            Orbit.StreamExecutionRequest message)
            throws InterruptedException {
        synchronized (this) {
            if (closed.getCount() == 0) {
                throw new CancellationException("the stream is closed");
            }
            cancel();
            inbox = new Inbox(channel.authority());
            call = channel.newCall(method, options);
            call.start(inbox, new Metadata());
            call.sendMessage(message);
            call.halfClose();
        }
        return read(Client.REQUEST_TIMEOUT_MS);
    }

    private Orbit.ExecutionUpdate read(long timeoutMs) throws InterruptedException {
        call.request(1);
        Object item = inbox.items.poll(timeoutMs, TimeUnit.MILLISECONDS);
        if (item instanceof Orbit.ExecutionUpdate message) {
            return message;
        }
        throw item instanceof StatusRuntimeException error
                ? error
                : Status.UNAVAILABLE.withDescription("the node sent nothing").asRuntimeException();
    }

    private synchronized void close() {
        closed.countDown();
        cancel();
    }

    private void cancel() {
        if (call != null) {
            call.cancel("the stream is closed", null);
        }
    }

    /** Holds the one requested message, and then the final status. */
    private static final class Inbox extends ClientCall.Listener<Orbit.ExecutionUpdate> {
        final BlockingQueue<Object> items = new LinkedBlockingQueue<>();
        final String address;

        Inbox(String address) {
            this.address = address;
        }

        @Override
        public void onMessage(Orbit.ExecutionUpdate message) {
            items.add(message);
        }

        @Override
        public void onClose(Status status, Metadata trailers) {
            Status error = status.isOk() ? Status.UNAVAILABLE.withDescription("the node closed the stream") : status;
            items.add(error.asRuntimeException(trailers));
        }
    }
}
