package orbit.sdk;

import com.google.protobuf.ByteString;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import orbit.worker.v1.Worker.Ack;
import orbit.worker.v1.Worker.FailRequest;
import orbit.worker.v1.Worker.Result;
import orbit.worker.v1.Worker.Task;
import orbit.worker.v1.Worker.TaskHeartbeatRequest;

/** Tasks from their arrival until their result is acknowledged. They outlive any stream. */
final class HeldTasks {
    private static final Set<String> OUTPUT_REFUSALS = Set.of("PAYLOAD_TOO_LARGE", "OUTPUT_CONTRACT_VIOLATION");
    private static final Set<String> RETRYABLE_ACKS = Set.of("NO_LEADER", "OVERLOADED", "OUTCOME_UNKNOWN");
    private static final long MAX_THROTTLE_MS = 1_000;
    /** The node's timer starts earlier, so its cancel can arrive shortly before the local timeout. */
    private static final long TIMEOUT_MARGIN_MS = 250;

    private final Map<String, HeldTask> tasks = new LinkedHashMap<>();
    /** Tasks with a heartbeat or result to send. */
    private final Set<HeldTask> due = new LinkedHashSet<>();
    /** Unfinished tasks by idempotency key, in order of arrival. Only the first of each key runs. */
    private final Map<String, Deque<HeldTask>> byKey = new HashMap<>();

    private final WorkerConfig config;
    private final EventLoop loop;
    private final Runnable requestFlush;
    private final ExecutorService threads = Executors.newVirtualThreadPerTaskExecutor();
    private final CompletionTokens completionTokens;
    private int running;

    private static final class HeldTask {
        final long arrivedAt = System.nanoTime();
        final String key;
        final String token;
        final String name;
        final String origin;
        final long throttleMs;
        final Cancellation cancellation = new Cancellation();
        final Backoff backoff = new Backoff();
        /** The timeout while the task runs, and then the pause before a resend. */
        Future<?> timer = EventLoop.NO_TIMER;
        /** Null once the task has ended, which frees its input. */
        Task task;
        /** Null while the task runs. */
        Result result;
        /** The result is a substitute for one that the node could not parse. */
        boolean replaced;
        /** The last logged reason for resending the result. */
        String delayReason = "";
        /** Null before the first heartbeat, and empty until one has details. Set by the handler. */
        final AtomicReference<ByteString> details = new AtomicReference<>();
        /** Heartbeats since the last one was sent, plus one while the throttle timer runs. */
        final AtomicInteger heartbeats = new AtomicInteger();

        HeldTask(Task task) {
            this.task = task;
            key = task.getIdempotencyKey().isEmpty() ? task.getToken() : task.getIdempotencyKey();
            token = task.getToken();
            name = task.getTaskName();
            origin = "execution " + task.getExecutionId() + ", step " + task.getStepId();
            throttleMs = task.hasHeartbeatTimeoutMs()
                    ? Math.min(MAX_THROTTLE_MS, task.getHeartbeatTimeoutMs() / 4)
                    : MAX_THROTTLE_MS;
        }

        void logRefusal(String reason) {
            Log.warn("the output of " + name + " (" + origin + ") was refused: " + reason);
        }

        ByteString checkpoint() {
            // After a success, no retry needs the checkpoint.
            return result != null && result.hasComplete() ? null : details.get();
        }
    }

    HeldTasks(WorkerConfig config, EventLoop loop, Runnable requestFlush) {
        this.config = config;
        this.loop = loop;
        this.requestFlush = requestFlush;
        this.completionTokens = new CompletionTokens(config.endpoint());
    }

    Set<String> tokens() {
        return tasks.keySet();
    }

    int running() {
        return running;
    }

    void start(Task task) {
        var held = new HeldTask(task);
        tasks.put(held.token, held);
        running++;
        config.measure(metrics -> metrics.slots(running, config.slots()));
        if (task.hasTimeoutMs()) {
            held.timer = loop.after(task.getTimeoutMs(), () -> cancel(held, CancelReason.TIMEOUT));
        }
        Deque<HeldTask> queue = byKey.computeIfAbsent(held.key, key -> new ArrayDeque<>());
        queue.add(held);
        if (queue.size() == 1) {
            launch(held);
        }
    }

    void cancel(String token) {
        HeldTask held = tasks.get(token);
        if (held != null && held.result == null) {
            long elapsedMs = TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - held.arrivedAt);
            boolean timedOut = held.task.hasTimeoutMs() && elapsedMs + TIMEOUT_MARGIN_MS >= held.task.getTimeoutMs();
            cancel(held, timedOut ? CancelReason.TIMEOUT : CancelReason.REQUESTED);
        }
    }

    /** Tells the handlers that the grace period has begun. */
    void announceShutdown() {
        tasks.values().forEach(held -> held.cancellation.shutdown().countDown());
    }

    /** The newest heartbeat details of each task that has not succeeded. */
    List<TaskHeartbeatRequest> checkpoints() {
        List<TaskHeartbeatRequest> checkpoints = new ArrayList<>();
        for (HeldTask held : tasks.values()) {
            ByteString details = held.checkpoint();
            if (details != null && !details.isEmpty()) {
                checkpoints.add(TaskHeartbeatRequest.newBuilder()
                        .setToken(held.token)
                        .setDetails(details)
                        .build());
            }
        }
        return checkpoints;
    }

    void acknowledge(Ack ack) {
        HeldTask held = tasks.get(ack.getToken());
        if (held == null || held.result == null) {
            return;
        }
        held.timer.cancel(false);
        if (RETRYABLE_ACKS.contains(ack.getErrorCode())) {
            if (ack.getErrorCode().equals("OVERLOADED") && !ack.getReason().equals(held.delayReason)) {
                held.delayReason = ack.getReason();
                Log.warn("resending a result of " + held.name + ": " + held.delayReason);
            }
            held.timer = loop.after(held.backoff.nextMs(), () -> markDue(held));
            return;
        }
        if (ack.hasErrorCode()) {
            Log.warn("the node refused a result of " + held.name + ": " + ack.getErrorCode() + ": " + ack.getReason());
        } else if (OUTPUT_REFUSALS.contains(ack.getReason())) {
            held.logRefusal(ack.getReason());
        } else if (!ack.getAccepted()) {
            Log.info("the node did not use a result of " + held.name + ": " + ack.getReason());
        }
        if (ack.getErrorCode().equals("INVALID_REQUEST") && !held.replaced) {
            held.replaced = true;
            held.result = substitute(held.result, ack);
            markDue(held);
        } else {
            tasks.remove(held.token);
            due.remove(held);
        }
    }

    /** Queues everything that the previous stream may have lost. */
    void resendAll() {
        for (HeldTask held : tasks.values()) {
            if (held.result != null) {
                held.timer.cancel(false);
            }
            markDue(held);
        }
    }

    void drainInto(Batch batch) {
        for (HeldTask held : due) {
            ByteString details = held.checkpoint();
            if (details != null && !batch.taskHeartbeat(held.token, details)) {
                held.details.compareAndSet(details, ByteString.EMPTY);
                Log.warn("dropped heartbeat details of " + held.name + ": too large");
            }
            if (held.result != null) {
                Result sent = batch.result(held.result);
                if (held.result.hasComplete() && sent.hasFail()) {
                    held.logRefusal("OUTPUT_TOO_LARGE: " + sent.getFail().getErrorMessage());
                }
            }
        }
        due.clear();
    }

    void close() {
        announceShutdown();
        tasks.values().forEach(held -> held.cancellation.cancel(CancelReason.SHUTDOWN));
        threads.shutdown();
        completionTokens.close();
    }

    /** Waits for cancelled handlers to clean up, because the JVM may exit next. */
    void awaitHandlers(long timeoutMs) {
        try {
            if (!threads.awaitTermination(timeoutMs, TimeUnit.MILLISECONDS)) {
                Log.warn("a handler is still running after its interrupt");
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private void launch(HeldTask held) {
        Task task = held.task;
        long started = System.nanoTime();
        CompletableFuture.supplyAsync(() -> execute(task, held), threads)
                // Reporting an error can itself fail, for example when memory is exhausted.
                .exceptionally(error -> SdkFailure.UNHANDLED_ERROR.result(held.token, Errors.message(error)))
                .thenAccept(result -> loop.execute(() -> {
                    finish(held, result, System.nanoTime() - started);
                    launchNext(held.key);
                }));
    }

    private void launchNext(String key) {
        Deque<HeldTask> queue = byKey.get(key);
        queue.remove();
        if (queue.isEmpty()) {
            byKey.remove(key);
        } else {
            launch(queue.element());
        }
    }

    private void cancel(HeldTask held, CancelReason reason) {
        held.cancellation.cancel(reason);
        Deque<HeldTask> queue = byKey.get(held.key);
        if (queue.element() != held) {
            queue.remove(held);
            finish(held, SdkFailure.STOPPED.result(held.token, reason.message()), 0);
        }
    }

    /** Runs on the handler's thread. */
    private Result execute(Task task, HeldTask held) {
        String version = task.getContractVersion();
        TaskDefinition<?> definition = config.tasks().get(WorkerConfig.contract(held.name, version));
        if (definition == null) {
            return SdkFailure.NO_HANDLER.result(
                    held.token, "this worker has no handler for " + held.name + "@" + version);
        }
        return definition.execute(
                task,
                config.taskOptions(),
                details -> heartbeat(held, details),
                held.cancellation,
                completionTokens::request);
    }

    /** Runs on the handler's thread. Coalescing here keeps a tight loop from flooding the session thread. */
    private void heartbeat(HeldTask held, ByteString details) {
        held.details.updateAndGet(last -> details.isEmpty() && last != null ? last : details);
        if (held.heartbeats.getAndIncrement() == 0) {
            loop.execute(() -> sendHeartbeat(held));
        }
    }

    private void sendHeartbeat(HeldTask held) {
        if (held.result != null) {
            return;
        }
        held.heartbeats.set(1);
        markDue(held);
        loop.after(held.throttleMs, () -> {
            if (held.heartbeats.decrementAndGet() > 0) {
                sendHeartbeat(held);
            }
        });
    }

    private void finish(HeldTask held, Result result, long nanos) {
        held.timer.cancel(false);
        held.result = result;
        held.task = null;
        running--;
        markDue(held);
        String errorCode = result.hasFail() ? result.getFail().getErrorCode() : null;
        if ("INVALID_OUTPUT".equals(errorCode)) {
            held.logRefusal("INVALID_OUTPUT: " + result.getFail().getErrorMessage());
        }
        config.measure(metrics -> metrics.taskFinished(held.name, Duration.ofNanos(nanos), errorCode));
        config.measure(metrics -> metrics.slots(running, config.slots()));
    }

    private void markDue(HeldTask held) {
        due.add(held);
        requestFlush.run();
    }

    /** A failure that every node accepts. Without a result, the task would run again even after a final failure. */
    private static Result substitute(Result result, Ack ack) {
        if (result.hasComplete()) {
            return SdkFailure.INVALID_OUTPUT.result(ack.getToken(), ack.getReason());
        }
        if (result.hasDefer()) {
            return SdkFailure.NO_COMPLETION_TOKEN.result(ack.getToken(), ack.getReason());
        }
        FailRequest.Builder fail = result.getFail().toBuilder();
        fail.setDetails(Payloads.encode(JacksonCodec.DEFAULT, Map.of("error_code", fail.getErrorCode())));
        return Result.newBuilder().setFail(fail.setErrorCode("TASK_FAILED")).build();
    }
}
