package orbit.sdk;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.logging.Logger;
import orbit.worker.v1.Worker.Ack;
import orbit.worker.v1.Worker.Task;
import orbit.worker.v1.Worker.TaskContract;
import orbit.worker.v1.Worker.TaskHeartbeatRequest;
import org.junit.jupiter.api.Test;

class HeldTasksTest {
    private static final TaskOptions OPTIONS = new TaskOptions(JacksonCodec.DEFAULT, List.of(), true);

    private final CompletableFuture<Void> firstSent = new CompletableFuture<>();
    private final CompletableFuture<Void> lastSent = new CompletableFuture<>();
    private HeldTasks held;

    private Object beat(Void input, Context ctx) throws Exception {
        ctx.heartbeat(1);
        firstSent.get();
        ctx.heartbeat(2);
        ctx.heartbeat(3);
        ctx.heartbeat();
        return lastSent.get();
    }

    private void flush() {
        var batch = new Batch(1_000, 1_000);
        held.drainInto(batch);
        for (TaskHeartbeatRequest heartbeat : batch.messages().getFirst().getTaskHeartbeatsList()) {
            (heartbeat.getDetails().toStringUtf8().equals("3") ? lastSent : firstSent).complete(null);
        }
    }

    @Test
    void throttledDetailsAreSentWhileTheHandlerRuns() throws Exception {
        Map<TaskContract, TaskDefinition<?>> tasks =
                Map.of(WorkerConfig.contract("beat", "1"), new TaskDefinition<>(Void.class, this::beat));
        var config = new WorkerConfig(null, "test", 1, null, null, OPTIONS, new Metrics() {}, tasks);
        var task = Task.newBuilder().setTaskName("beat").setContractVersion("1");
        var loop = new EventLoop(lastSent::completeExceptionally);
        held = new HeldTasks(config, loop, this::flush);
        loop.execute(() -> held.start(task.build()));
        try {
            lastSent.get();
        } finally {
            loop.close();
            held.close();
        }
    }

    @Test
    void theReasonsForResendingAndRefusingAreLoggedOnce() throws Exception {
        Map<TaskContract, TaskDefinition<?>> tasks =
                Map.of(WorkerConfig.contract("one", "1"), new TaskDefinition<>(Void.class, (input, ctx) -> 1));
        var config = new WorkerConfig(null, "test", 1, null, null, OPTIONS, new Metrics() {}, tasks);
        var task = Task.newBuilder().setToken("t").setTaskName("one").setContractVersion("1");
        var refusal = Ack.newBuilder().setToken("t").setErrorCode("OVERLOADED").setReason("no space");
        task.setExecutionId("e").setStepId("s");
        var acks = List.of(refusal, refusal, Ack.newBuilder().setToken("t").setReason("PAYLOAD_TOO_LARGE"));
        var finished = new CompletableFuture<Void>();
        var loop = new EventLoop(finished::completeExceptionally);
        var logged = new ArrayList<String>();
        var logger = Logger.getLogger("orbit.sdk");
        held = new HeldTasks(config, loop, () -> finished.complete(null));
        loop.execute(() -> held.start(task.build()));
        try {
            finished.get();
            logger.setFilter(entry -> !logged.add(entry.getMessage()));
            CompletableFuture.runAsync(() -> acks.forEach(ack -> held.acknowledge(ack.build())), loop)
                    .get();
            String refused = "the output of one (execution e, step s) was refused: PAYLOAD_TOO_LARGE";
            assertEquals(List.of("resending a result of one: no space", refused), logged);
        } finally {
            logger.setFilter(null);
            loop.close();
            held.close();
        }
    }
}
