package orbit.sdk;

import com.google.protobuf.ByteString;
import java.time.Instant;
import java.util.Optional;
import java.util.function.Consumer;
import orbit.worker.v1.Worker.Task;

/** One delivery of a task. */
public final class Context {
    private final Task task;
    private final Codec codec;
    private final Consumer<ByteString> heartbeats;
    private final Cancellation cancellation;

    Context(Task task, Codec codec, Consumer<ByteString> heartbeats, Cancellation cancellation) {
        this.task = task;
        this.codec = codec;
        this.heartbeats = heartbeats;
        this.cancellation = cancellation;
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

    /** Resets the task's heartbeat timeout. */
    public void heartbeat() {
        heartbeats.accept(ByteString.EMPTY);
    }

    /** Resets the task's heartbeat timeout and records a checkpoint. */
    public void heartbeat(Object details) {
        heartbeats.accept(Payloads.encode(codec, details));
    }
}
