package orbit.sdk;

import com.google.protobuf.ByteString;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import orbit.worker.v1.Worker.FailRequest;
import orbit.worker.v1.Worker.Result;
import orbit.worker.v1.Worker.Task;

/** Runs a handler without a node. Input, output and details pass through the codec as in a worker. */
public final class TaskTester {
    private final TaskDefinition<?> definition;
    private final Cancellation cancellation = new Cancellation();
    private final List<ByteString> heartbeats = new CopyOnWriteArrayList<>();
    private final Task.Builder task = Task.newBuilder()
            .setTaskName("test")
            .setExecutionId("test")
            .setRun(1)
            .setWorkflow("test")
            .setWorkflowVersion("1.0.0")
            .setStepId("test")
            .setIdempotencyKey("test")
            .setAttempt(1);
    private final List<Interceptor> interceptors = new CopyOnWriteArrayList<>();
    private Codec codec = JacksonCodec.DEFAULT;
    private Object lastDetails;
    private volatile boolean deferred;

    private TaskTester(TaskDefinition<?> definition) {
        this.definition = definition;
    }

    /** A tester for the first attempt of a task. */
    public static <I> TaskTester of(Class<I> inputType, Handler<I, ?> handler) {
        return new TaskTester(new TaskDefinition<>(inputType, handler));
    }

    /** Replaces the default codec. */
    public TaskTester codec(Codec value) {
        codec = value;
        return this;
    }

    /** Sets {@link Context#attempt}. */
    public TaskTester attempt(int value) {
        task.setAttempt(value);
        return this;
    }

    /** Sets {@link Context#redelivery}. */
    public TaskTester redelivery(boolean value) {
        task.setRedelivery(value);
        return this;
    }

    /** Sets {@link Context#idempotencyKey}. */
    public TaskTester idempotencyKey(String value) {
        task.setIdempotencyKey(value);
        return this;
    }

    /** Sets {@link Context#lastDetails}. */
    public TaskTester lastDetails(Object value) {
        lastDetails = value;
        return this;
    }

    /** Cancels the task, before the run or from another thread. */
    public TaskTester cancel() {
        return cancel(CancelReason.REQUESTED);
    }

    /** Cancels the task for the given reason. */
    public TaskTester cancel(CancelReason reason) {
        cancellation.cancel(reason);
        return this;
    }

    /** Sets {@link Context#shuttingDown}, before the run or from another thread. */
    public TaskTester shutDown() {
        cancellation.shutdown().countDown();
        return this;
    }

    /** Adds an interceptor. */
    public TaskTester interceptor(Interceptor value) {
        interceptors.add(value);
        return this;
    }

    /** Returns the output, or throws the {@link Failure} that a worker would report. */
    public <O> O run(Object input, Class<O> outputType) {
        Task.Builder delivery = task.clone().setInput(Payloads.encode(codec, input));
        if (lastDetails != null) {
            delivery.setLastHeartbeatDetails(Payloads.encode(codec, lastDetails));
        }
        Result result = definition.execute(
                delivery.build(),
                new TaskOptions(codec, interceptors, true),
                heartbeats::add,
                cancellation,
                token -> "test");
        deferred = result.hasDefer();
        if (deferred) {
            return null;
        }
        if (result.hasComplete()) {
            return Payloads.decode(codec, result.getComplete().getOutput(), outputType);
        }
        FailRequest fail = result.getFail();
        throw new Failure(fail.getErrorCode(), fail.getErrorMessage())
                .retryable(fail.getRetryable())
                .unknown(fail.getUnknown())
                .retryAfter(fail.hasRetryAfterMs() ? Duration.ofMillis(fail.getRetryAfterMs()) : null)
                .details(Payloads.decode(codec, fail.getDetails(), Object.class));
    }

    /** True if the last run deferred the task, and so returned null. The completion token is "test". */
    public boolean deferred() {
        return deferred;
    }

    /** The details of each heartbeat so far, with null for a heartbeat that had none. */
    public <T> List<T> heartbeats(Class<T> type) {
        return heartbeats.stream()
                .map(json -> Payloads.decode(codec, json, type))
                .toList();
    }
}
