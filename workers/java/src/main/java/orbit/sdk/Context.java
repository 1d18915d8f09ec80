package orbit.sdk;

import com.google.protobuf.ByteString;
import java.time.Duration;
import java.time.Instant;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import orbit.worker.v1.Worker.Task;

/** One delivery of a task. */
public final class Context {
    private final Task task;
    private final Codec codec;
    private final Consumer<ByteString> heartbeats;
    private final Cancellation cancellation;
    private final CompletionTokens.Source tokens;
    private volatile boolean hasToken;
    private volatile boolean deferred;

    Context(
            Task task,
            Codec codec,
            Consumer<ByteString> heartbeats,
            Cancellation cancellation,
            CompletionTokens.Source tokens) {
        this.task = task;
        this.codec = codec;
        this.heartbeats = heartbeats;
        this.cancellation = cancellation;
        this.tokens = tokens;
    }

    /** Identical for every attempt and redelivery. Pass it to the system that performs the side effect. */
    public String idempotencyKey() {
        return task.getIdempotencyKey();
    }

    /** The attempt number, starting at 1. */
    public int attempt() {
        return task.getAttempt();
    }

    /** True if this attempt may have been delivered before. */
    public boolean redelivery() {
        return task.getRedelivery();
    }

    /** The task's name. */
    public String taskName() {
        return task.getTaskName();
    }

    /** The task's input, for an {@link Interceptor}. Throws IllegalArgumentException if it is not of that type. */
    public <T> T input(Class<T> type) {
        return Payloads.decode(codec, task.getInput(), type);
    }

    /**
     * The fields workflow, execution, run, step, task and attempt. If SLF4J is on the class path, they are in the MDC
     * of the handler's thread. Use this map for other threads and other loggers.
     */
    public Map<String, String> logFields() {
        return Map.of(
                "workflow",
                workflow(),
                "execution",
                executionId(),
                "run",
                Integer.toString(run()),
                "step",
                stepId(),
                "task",
                taskName(),
                "attempt",
                Integer.toString(attempt()));
    }

    /** The execution's id. */
    public String executionId() {
        return task.getExecutionId();
    }

    /** The execution's run number, starting at 1. */
    public int run() {
        return task.getRun();
    }

    /** The workflow's name. */
    public String workflow() {
        return task.getWorkflow();
    }

    /** The workflow's version. */
    public String workflowVersion() {
        return task.getWorkflowVersion();
    }

    /** The unit's key, such as {@code ship[3]}. */
    public String stepId() {
        return task.getStepId();
    }

    /** The time at which the attempt times out, by the node's clock. */
    public Optional<Instant> deadline() {
        return task.hasDeadlineMs() ? Optional.of(Instant.ofEpochMilli(task.getDeadlineMs())) : Optional.empty();
    }

    /** W3C trace context, to be used as the parent of the handler's spans. */
    public Optional<String> traceparent() {
        return task.hasTraceparent() ? Optional.of(task.getTraceparent()) : Optional.empty();
    }

    /** The last heartbeat details of an earlier attempt or delivery. */
    public <T> Optional<T> lastDetails(Class<T> type) {
        if (!task.hasLastHeartbeatDetails()) {
            return Optional.empty();
        }
        return Optional.ofNullable(Payloads.decode(codec, task.getLastHeartbeatDetails(), type));
    }

    /** True after a cancellation, a timeout or the end of the shutdown grace period. */
    public boolean cancelled() {
        return cancellation.reason() != null;
    }

    /** The first reason for which the handler was cancelled. */
    public Optional<CancelReason> cancelReason() {
        return Optional.ofNullable(cancellation.reason());
    }

    /** True once the worker's grace period has begun. This cancels nothing; it is the time to save a checkpoint. */
    public boolean shuttingDown() {
        return cancellation.shutdown().getCount() == 0;
    }

    /** Waits up to the given time for the grace period to begin, and returns {@link #shuttingDown}. */
    public boolean awaitShutdown(Duration timeout) throws InterruptedException {
        return cancellation.shutdown().await(TimeUnit.NANOSECONDS.convert(timeout), TimeUnit.NANOSECONDS);
    }

    /**
     * Requests a secret with which an outside system can complete or fail this attempt. Every delivery of the attempt
     * gets the same one. Transient errors are retried for 30 s, and then throw {@link OrbitException}.
     */
    public String completionToken() throws InterruptedException {
        String token = tokens.request(task.getToken());
        hasToken = true;
        return token;
    }

    /**
     * Leaves the task open when the handler returns: its slot is freed, and its output is ignored. Returns null, for
     * {@code return ctx.defer()}. Throws the failure NO_COMPLETION_TOKEN unless {@link #completionToken} has succeeded.
     */
    public <T> T defer() {
        if (!hasToken) {
            throw SdkFailure.NO_COMPLETION_TOKEN.failure(
                    "get the completion token and hand it over before deferring the task");
        }
        deferred = true;
        return null;
    }

    /** The input as the node sent it. */
    ByteString payload() {
        return task.getInput();
    }

    Codec codec() {
        return codec;
    }

    boolean deferred() {
        return deferred;
    }

    /** Resets the task's heartbeat timeout. */
    public void heartbeat() {
        heartbeats.accept(ByteString.EMPTY);
    }

    /** Resets the task's heartbeat timeout and records a checkpoint. */
    public void heartbeat(Object details) {
        heartbeats.accept(Payloads.encode(codec, details));
    }
}
