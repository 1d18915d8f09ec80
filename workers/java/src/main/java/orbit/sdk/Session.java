package orbit.sdk;

import io.grpc.Deadline;
import io.grpc.ManagedChannel;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import orbit.worker.v1.Worker.NodeMessage;
import orbit.worker.v1.Worker.RegisterRequest;
import orbit.worker.v1.Worker.RegisterResponse;
import orbit.worker.v1.Worker.Task;
import orbit.worker.v1.Worker.UnregisterRequest;
import orbit.worker.v1.WorkerServiceGrpc;

/** A worker session across streams: registration, reconnects, slots and shutdown. */
final class Session implements WorkStream.Owner {
    /** A stream that lasts this long resets the backoff. */
    private static final Duration STABLE = Duration.ofSeconds(30);

    private static final long UNREGISTER_TIMEOUT_MS = 5_000;
    private static final long CLEAN_UP_MS = 2_000;
    private static final Set<String> REFUSALS =
            Set.of("INVALID_REQUEST", "RESERVED_TASK", "UNAUTHENTICATED", "FORBIDDEN");

    private final CompletableFuture<Void> done = new CompletableFuture<>();
    private final EventLoop loop = new EventLoop(this::fail);
    private final Backoff backoff = new Backoff();
    private final List<String> addresses;
    private final WorkerConfig config;
    private final HeldTasks held;
    /** Empty while there is no session. */
    private String id;
    /** The stream in use, or null. After a drain, it stays in use until another stream is welcomed. */
    private WorkStream active;
    /** The stream that awaits its welcome, or null. */
    private WorkStream pending;
    /** Null before the first welcome. */
    private String lastAddress;

    private boolean tokenRetried;
    private boolean draining;
    private boolean stopping;
    private boolean reconnectScheduled;
    private boolean flushRequested;

    Session(WorkerConfig config) {
        this.config = config;
        id = config.sessionFile().load();
        held = new HeldTasks(config, loop, this::requestFlush);
        addresses = new ArrayList<>(config.endpoint().addresses());
        Collections.rotate(addresses, ThreadLocalRandom.current().nextInt(addresses.size()));
    }

    /** Callable from any thread. The future completes when the session has ended. */
    CompletableFuture<Void> start() {
        loop.execute(this::connect);
        return done;
    }

    /** Starts the shutdown. Callable from any thread. */
    void stop() {
        loop.execute(() -> {
            stopping = true;
            held.announceShutdown();
            Log.info("stopping; unfinished tasks: " + tokens().size());
            loop.after(TimeUnit.MILLISECONDS.convert(config.grace()), this::shutDown);
            requestFlush();
        });
    }

    @Override
    public Set<String> tokens() {
        return held.tokens();
    }

    @Override
    public void onMessage(WorkStream stream, NodeMessage message) {
        if (message.hasWelcome() && stream == pending) {
            onWelcome(message.getWelcome());
        }
        if (stream != active) {
            return;
        }
        message.getTasksList().forEach(this::onTask);
        message.getCancelList().forEach(held::cancel);
        message.getAcksList().forEach(held::acknowledge);
        if (message.getDrain() && !draining) {
            draining = true;
            Log.info(stream.address() + " is draining");
            reconnect(stream.age());
        }
        requestFlush();
    }

    @Override
    public void onEnd(WorkStream stream, OrbitException cause) {
        boolean refused = stream == pending && cause.fromNode() && REFUSALS.contains(cause.code());
        if (refused
                && cause.unauthenticated()
                && !tokenRetried
                && config.endpoint().tokenDiffers(stream.token())) {
            tokenRetried = true;
            refused = false;
        }
        // The session file may come from another worker or cluster.
        boolean storedId = !id.isEmpty() && lastAddress == null;
        if (refused && !storedId) {
            fail(cause);
            return;
        }
        if (refused || cause.code().equals("UNKNOWN_SESSION") && (stream == pending || !draining)) {
            id = "";
        }
        if (stream == pending) {
            pending = null;
        } else {
            active = null;
        }
        Log.info("no connection to " + stream.address() + ": " + cause.getMessage());
        reconnect(stream.age());
        requestFlush();
    }

    private void connect() {
        Collections.rotate(addresses, -1);
        // Skips a draining node, unless it is the only address, which may be a load balancer.
        if (active != null && active.address().equals(addresses.getFirst())) {
            Collections.rotate(addresses, -1);
        }
        RegisterRequest.Builder hello = config.newHello().addAllTokens(tokens());
        if (!id.isEmpty()) {
            hello.setWorkerSessionId(id);
        }
        pending = new WorkStream(config.endpoint(), addresses.getFirst(), hello.build(), loop, this);
    }

    private void reconnect(Duration previousAge) {
        if (pending != null || reconnectScheduled) {
            return;
        }
        if (previousAge.compareTo(STABLE) >= 0) {
            backoff.reset();
        }
        reconnectScheduled = true;
        loop.after(backoff.nextMs(), () -> {
            reconnectScheduled = false;
            try {
                connect();
            } catch (RuntimeException e) {
                // The token supplier can fail temporarily.
                Log.warn("cannot connect: " + e);
                reconnect(Duration.ZERO);
            }
        });
    }

    private void onWelcome(RegisterResponse welcome) {
        if (!welcome.getAccepted()) {
            fail(new OrbitException("FORBIDDEN", "the worker was refused: " + welcome.getWarningsList(), null));
            return;
        }
        if (active != null) {
            active.close();
        }
        boolean reconnect = lastAddress != null;
        active = pending;
        pending = null;
        draining = false;
        tokenRetried = false;
        lastAddress = active.address();
        if (!id.equals(welcome.getWorkerSessionId())) {
            id = welcome.getWorkerSessionId();
            config.sessionFile().save(id);
        }
        held.resendAll();
        Log.info("connected to " + lastAddress);
        if (!reconnect) {
            welcome.getWarningsList().forEach(Log::warn);
        }
        config.measure(metrics -> metrics.connected(lastAddress, reconnect));
    }

    private void onTask(Task task) {
        if (!tokens().contains(task.getToken())) {
            // Without a receipt, the node requeues the task.
            if (freeSlots() == 0) {
                return;
            }
            held.start(task);
        }
        active.queueReceipt(task.getToken());
    }

    private int freeSlots() {
        // A task accepted now would be missing from the tokens of a pending hello.
        return stopping || pending != null ? 0 : config.slots() - held.running();
    }

    private void requestFlush() {
        if (!flushRequested) {
            flushRequested = true;
            loop.execute(this::flush);
        }
    }

    private void flush() {
        flushRequested = false;
        if (stopping && tokens().isEmpty()) {
            shutDown();
        } else if (active != null) {
            active.flush(freeSlots(), held::drainInto);
        }
    }

    private void shutDown() {
        if (!tokens().isEmpty()) {
            Log.warn("the grace period ended; abandoned tasks: " + tokens().size());
        }
        disconnect();
        if (lastAddress != null) {
            Collections.swap(addresses, 0, addresses.indexOf(lastAddress));
            Checkpoints.send(config.endpoint(), addresses, held.checkpoints());
            if (!id.isEmpty()) {
                unregister();
            }
        }
        loop.close();
        done.complete(null);
    }

    private void unregister() {
        Deadline deadline = Deadline.after(UNREGISTER_TIMEOUT_MS, TimeUnit.MILLISECONDS);
        var request = UnregisterRequest.newBuilder().setWorkerSessionId(id).build();
        for (String address : addresses) {
            ManagedChannel channel = config.endpoint().open(address);
            try {
                WorkerServiceGrpc.newBlockingStub(config.endpoint().authorised(channel))
                        .withDeadline(deadline)
                        .unregister(request);
                config.sessionFile().save("");
                return;
            } catch (RuntimeException e) {
                Log.info("cannot unregister at " + address + ": " + e.getMessage());
            } finally {
                channel.shutdownNow();
            }
        }
    }

    private void fail(Throwable cause) {
        try {
            Log.warn("the worker stops: " + cause);
            disconnect();
        } finally {
            loop.close();
            done.completeExceptionally(cause);
        }
    }

    /** Cancels the remaining tasks without reporting them, so they return with the same attempt number. */
    private void disconnect() {
        if (active != null) {
            active.close();
        }
        if (pending != null) {
            pending.close();
        }
        held.close();
        held.awaitHandlers(CLEAN_UP_MS);
    }
}
