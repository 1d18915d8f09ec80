package orbit.sdk;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.logging.Logger;
import orbit.worker.v1.Worker.NodeMessage;
import orbit.worker.v1.Worker.Task;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class SessionTest {
    private final FakeNode node = new FakeNode();
    private RunningWorker worker;

    SessionTest() throws IOException {}

    @AfterEach
    void stop() {
        worker.close();
        node.close();
    }

    private void serve(Handler<Object, ?> handler) {
        worker = Worker.at(node.address())
                .id("test")
                .grace(Duration.ZERO)
                .stackTraces(false)
                .task("task", "1", Object.class, handler)
                .start();
    }

    private static Task.Builder task(String token, String key) {
        return Task.newBuilder()
                .setToken(token)
                .setIdempotencyKey(key)
                .setStepId(token)
                .setTaskName("task")
                .setContractVersion("1");
    }

    private void deliver(Task.Builder task) throws InterruptedException {
        node.send(NodeMessage.newBuilder().addTasks(task));
        assertEquals(task.getToken(), node.receipts.take());
    }

    @Test
    void attemptsWithOneKeyDoNotOverlap() throws Exception {
        var release = new CompletableFuture<Void>();
        List<String> finished = new CopyOnWriteArrayList<>();
        serve((input, ctx) -> {
            if (ctx.stepId().equals("first")) {
                release.join();
            }
            return finished.add(ctx.stepId());
        });
        deliver(task("first", "key").setTimeoutMs(1));
        for (String token : List.of("second", "cancelled", "third")) {
            deliver(task(token, "key"));
        }
        node.send(NodeMessage.newBuilder().addCancel("cancelled"));
        assertEquals("STOPPED", node.results.take().getFail().getErrorCode());
        deliver(task("expired", "key").setTimeoutMs(1));
        assertEquals("expired", node.results.take().getFail().getToken());
        deliver(task("unrelated", "other"));
        assertEquals("unrelated", node.results.take().getComplete().getToken());
        release.complete(null);
        for (String token : List.of("first", "second", "third")) {
            assertEquals(token, node.results.take().getComplete().getToken());
        }
        assertEquals(List.of("unrelated", "first", "second", "third"), finished);
    }

    @Test
    void aHandlerLearnsWhyItIsCancelled() throws Exception {
        serve((input, ctx) -> {
            assertThrows(InterruptedException.class, new CompletableFuture<>()::get);
            return ctx.cancelReason();
        });
        deliver(task("a", "a").setTimeoutMs(1));
        assertEquals(
                "\"TIMEOUT\"", node.results.take().getComplete().getOutput().toStringUtf8());
        deliver(task("b", "b").setTimeoutMs(3_600_000));
        node.send(NodeMessage.newBuilder().addCancel("b"));
        assertEquals(
                "\"REQUESTED\"", node.results.take().getComplete().getOutput().toStringUtf8());
    }

    @Test
    void stackTracesCanBeTurnedOff() throws Exception {
        serve((input, ctx) -> input.toString());
        deliver(task("a", "a"));
        var fail = node.results.take().getFail();
        assertEquals("UNHANDLED_ERROR", fail.getErrorCode());
        assertFalse(fail.hasDetails() || fail.getErrorMessage().contains("\tat "));
    }

    @Test
    void theNodesLimitsApplyAndItsWarningIsLogged() throws Exception {
        List<String> logged = new CopyOnWriteArrayList<>();
        var logger = Logger.getLogger("orbit.sdk");
        logger.setFilter(entry -> logged.add(entry.getMessage()));
        try {
            serve((input, ctx) -> "x".repeat(100));
            node.send(NodeMessage.newBuilder().setWarning("disk full"));
            deliver(task("a", "a"));
            assertEquals("OUTPUT_TOO_LARGE", node.results.take().getFail().getErrorCode());
            assertTrue(logged.contains("the node warns: disk full"));
            assertTrue(logged.toString().contains("was refused: OUTPUT_TOO_LARGE"));
        } finally {
            logger.setFilter(null);
        }
    }
}
