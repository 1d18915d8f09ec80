package orbit.sdk;

import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.Status;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Future;
import java.util.function.Consumer;
import orbit.worker.v1.Worker.NodeMessage;
import orbit.worker.v1.Worker.RegisterRequest;
import orbit.worker.v1.Worker.RegisterResponse;
import orbit.worker.v1.Worker.Tokens;
import orbit.worker.v1.Worker.WorkerMessage;
import orbit.worker.v1.WorkerServiceGrpc;

/** One Work call on its own connection. It sends the session heartbeats and detects a silent node. */
final class WorkStream extends ClientCall.Listener<NodeMessage> {
    private static final long WELCOME_TIMEOUT_MS = 10_000;

    private final String address;
    private final String token;
    private final EventLoop loop;
    private final Owner owner;
    private final ManagedChannel channel;
    private final ClientCall<WorkerMessage, NodeMessage> call;
    private final long openedAt = System.nanoTime();
    private final List<String> receipts = new ArrayList<>();
    private long maxMessageBytes = 4 << 20;
    private long maxPayloadBytes = 2 << 20;
    private Future<?> timer;
    private boolean answersHeartbeats;
    private long unanswered;
    private int unusedSlots;
    private boolean closed;

    interface Owner {
        Set<String> tokens();

        void onMessage(WorkStream stream, NodeMessage message);

        void onEnd(WorkStream stream, OrbitException cause);
    }

    WorkStream(Endpoint endpoint, String address, RegisterRequest hello, EventLoop loop, Owner owner) {
        this.address = address;
        this.loop = loop;
        this.owner = owner;
        token = endpoint.readToken();
        channel = endpoint.open(address);
        call = channel.newCall(WorkerServiceGrpc.getWorkMethod(), CallOptions.DEFAULT.withExecutor(loop));
        call.start(this, Endpoint.headers(token));
        call.request(1);
        call.sendMessage(WorkerMessage.newBuilder().setHello(hello).build());
        timer = loop.after(WELCOME_TIMEOUT_MS, () -> timeOut("the hello"));
    }

    String address() {
        return address;
    }

    /** The bearer token that was sent, or null. */
    String token() {
        return token;
    }

    Duration age() {
        return Duration.ofNanos(System.nanoTime() - openedAt);
    }

    void queueReceipt(String token) {
        receipts.add(token);
    }

    /** Sends the slots that are not yet offered, the queued receipts, and the items that {@code fill} adds. */
    void flush(int freeSlots, Consumer<Batch> fill) {
        var batch = new Batch(maxMessageBytes, maxPayloadBytes);
        batch.slots(freeSlots - unusedSlots);
        unusedSlots = Math.max(unusedSlots, freeSlots);
        receipts.forEach(batch::receipt);
        receipts.clear();
        fill.accept(batch);
        batch.messages().forEach(call::sendMessage);
    }

    /** Closes the connection. The owner gets no further calls. */
    void close() {
        closed = true;
        timer.cancel(false);
        channel.shutdownNow();
    }

    @Override
    public void onHeaders(Metadata headers) {
        String messageBytes = headers.get(Endpoint.header("orbit-max-message-bytes"));
        String payloadBytes = headers.get(Endpoint.header("orbit-max-payload-bytes"));
        answersHeartbeats = messageBytes != null;
        maxMessageBytes = messageBytes == null ? maxMessageBytes : Long.parseLong(messageBytes);
        maxPayloadBytes = payloadBytes == null ? maxPayloadBytes : Long.parseLong(payloadBytes);
    }

    @Override
    public void onMessage(NodeMessage message) {
        if (closed) {
            return;
        }
        call.request(1);
        unanswered = 0;
        unusedSlots = Math.max(0, unusedSlots - message.getTasksCount());
        if (message.hasWelcome()) {
            timer.cancel(false);
            RegisterResponse welcome = message.getWelcome();
            maxMessageBytes = welcome.getMaxMessageBytes() == 0 ? maxMessageBytes : welcome.getMaxMessageBytes();
            maxPayloadBytes = welcome.getMaxPayloadBytes() == 0 ? maxPayloadBytes : welcome.getMaxPayloadBytes();
            scheduleHeartbeat(Math.max(10, welcome.getHeartbeatIntervalMs()), welcome.getSessionTimeoutMs() / 2);
        }
        if (message.hasWarning()) {
            Log.warn("the node warns: " + message.getWarning());
        }
        owner.onMessage(this, message);
    }

    @Override
    public void onClose(Status status, Metadata trailers) {
        if (!closed) {
            close();
            owner.onEnd(this, OrbitException.of(status, trailers, address));
        }
    }

    private void scheduleHeartbeat(long intervalMs, long maxSilenceMs) {
        timer = loop.after(intervalMs, () -> {
            // Counting heartbeats instead of time keeps a pause of this process from looking like a silent node.
            if (answersHeartbeats && unanswered * intervalMs >= maxSilenceMs) {
                timeOut("heartbeats");
                return;
            }
            unanswered++;
            var tokens = Tokens.newBuilder().addAllTokens(owner.tokens());
            call.sendMessage(WorkerMessage.newBuilder().setHeartbeat(tokens).build());
            scheduleHeartbeat(intervalMs, maxSilenceMs);
        });
    }

    private void timeOut(String request) {
        onClose(Status.UNAVAILABLE.withDescription("no response to " + request), null);
    }
}
