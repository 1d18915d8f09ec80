package orbit.sdk;

import java.net.InetAddress;
import java.net.UnknownHostException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import orbit.worker.v1.Worker.TaskContract;

/** Configures and runs a worker. Changes do not affect a worker that has already started. */
public final class Worker {
    private static final int MAX_SLOTS = 10_000;

    private final Map<TaskContract, TaskDefinition<?>> tasks = new HashMap<>();
    private final Endpoint endpoint;
    private final List<Interceptor> interceptors = new ArrayList<>();
    private boolean stackTraces = true;
    private String id;
    private int slots = 8;
    private Duration grace = Duration.ofSeconds(30);
    private Path sessionFile;
    private Codec codec = JacksonCodec.DEFAULT;
    private Metrics metrics = new Metrics() {};

    private Worker(Endpoint endpoint) {
        this.endpoint = Objects.requireNonNull(endpoint, "endpoint");
    }

    /** A worker without TLS or a token. */
    public static Worker at(String... addresses) {
        return at(Endpoint.of(addresses));
    }

    /** A worker for the given cluster. */
    public static Worker at(Endpoint endpoint) {
        return new Worker(endpoint);
    }

    /** Sets the worker id, which should be stable across restarts. Defaults to the host name. */
    public Worker id(String value) {
        id = Objects.requireNonNull(value, "id");
        return this;
    }

    /** Sets the maximum number of concurrent tasks. Defaults to 8. */
    public Worker slots(int value) {
        if (value < 1 || value > MAX_SLOTS) {
            throw new IllegalArgumentException("slots must be from 1 to " + MAX_SLOTS + ", but is " + value);
        }
        slots = value;
        return this;
    }

    /** Sets the time that running tasks get to finish at shutdown. Defaults to 30 s. */
    public Worker grace(Duration value) {
        if (value.isNegative()) {
            throw new IllegalArgumentException("grace must not be negative, but is " + value);
        }
        grace = value;
        return this;
    }

    /** Stores the session id, so that tasks are redelivered immediately after a crash. One file per process. */
    public Worker sessionFile(Path value) {
        sessionFile = Objects.requireNonNull(value, "sessionFile");
        return this;
    }

    /** Replaces the default codec. */
    public Worker codec(Codec value) {
        codec = Objects.requireNonNull(value, "codec");
        return this;
    }

    /** Sets the metrics hook. */
    public Worker metrics(Metrics value) {
        metrics = Objects.requireNonNull(value, "metrics");
        return this;
    }

    /** Adds an interceptor around each attempt. The first one is the outermost. */
    public Worker interceptor(Interceptor value) {
        interceptors.add(Objects.requireNonNull(value, "interceptor"));
        return this;
    }

    /** Sets whether the details of UNHANDLED_ERROR hold a stack trace of up to 8 KiB. Defaults to true. */
    public Worker stackTraces(boolean value) {
        stackTraces = value;
        return this;
    }

    /**
     * Adds the handler for one version of a task. If a Jakarta Bean Validation provider is on the class path, an input
     * that violates the constraints of its type fails with INVALID_INPUT.
     */
    public <I> Worker task(String name, String version, Class<I> inputType, Handler<I, ?> handler) {
        if (tasks.putIfAbsent(WorkerConfig.contract(name, version), new TaskDefinition<>(inputType, handler)) != null) {
            throw new IllegalArgumentException("task " + name + "@" + version + " already has a handler");
        }
        return this;
    }

    /** Starts the worker in the background, without handling signals. */
    public RunningWorker start() {
        return new RunningWorker(newSession());
    }

    /** Runs until SIGTERM, SIGINT or an interrupt. Throws {@link OrbitException} if a node refuses the worker. */
    public void run() {
        Session session = newSession();
        Runnable stop = session::stop;
        Signals.add(stop);
        var running = new RunningWorker(session);
        try {
            running.await();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            running.close();
        } finally {
            Signals.remove(stop);
        }
    }

    private Session newSession() {
        if (tasks.isEmpty()) {
            throw new IllegalStateException("add at least one task before starting the worker");
        }
        String workerId = id == null ? hostName() : id;
        var file = new SessionFile(sessionFile);
        var options = new TaskOptions(codec, interceptors, stackTraces);
        return new Session(
                new WorkerConfig(endpoint, workerId, slots, grace, file, options, metrics, Map.copyOf(tasks)));
    }

    private static String hostName() {
        try {
            return InetAddress.getLocalHost().getHostName();
        } catch (UnknownHostException e) {
            throw new IllegalStateException("cannot determine the host name; set a worker id", e);
        }
    }
}
