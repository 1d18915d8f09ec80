package orbit.sdk;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class NodeTest {
    private static final String TRACEPARENT = "00-" + "ab".repeat(16) + "-" + "cd".repeat(8) + "-01";
    private static Node node;
    private static Client client;

    private RunningWorker worker;

    record Shipped(String parcel, long cents, boolean confirmed) {}

    @BeforeAll
    static void startNode(@TempDir Path dir) throws IOException {
        node = Node.start(dir);
        client = Client.at(node.address()).traceparent(() -> TRACEPARENT);
    }

    @AfterEach
    void stopWorker() {
        if (worker != null) {
            worker.close();
        }
    }

    @AfterAll
    static void stopNode() {
        client.close();
        node.close();
    }

    private static Worker workerFor(String name, Handler<Object, ?> handler) {
        return Worker.at(node.address()).id("test").grace(Duration.ZERO).task(name, "1.0.0", Object.class, handler);
    }

    private static Execution start(String name, Object value) throws InterruptedException {
        client.deploy(Node.oneStep(name));
        return client.start(name, Map.of("value", value));
    }

    private static Execution order(String country) throws InterruptedException {
        var items = List.of(Map.of("sku", "lamp", "cents", 45));
        var input = Map.of("order_id", "o-1", "email", "a@example.com", "country", country, "items", items);
        return client.start("order-fulfilment", input);
    }

    private static ExecutionFailedException failureOf(Execution execution) {
        return assertThrows(ExecutionFailedException.class, () -> execution.result(Object.class));
    }

    @Test
    void theExampleShipsAndCompensatesThroughAProxy(@TempDir Path dir) throws Exception {
        client.deploy(Files.readString(Path.of("../../examples/order-fulfilment/order-fulfilment.yaml")));
        try (var proxy = new ConnectProxy(Integer.parseInt(node.address().split(":")[1]));
                var example = Program.java(
                        dir,
                        System.getProperty("java.class.path"),
                        "-Dhttps.proxyHost=127.0.0.1",
                        "-Dhttps.proxyPort=" + proxy.port(),
                        "-Dhttp.nonProxyHosts=",
                        "OrderFulfilment",
                        node.address())) {
            Execution shipped = order("SE");
            assertEquals(new Shipped("parcel-o-1", 45, true), shipped.result(Shipped.class));
            assertEquals("parcel-o-1", shipped.query("parcel", String.class));
            Execution refused = order("AQ");
            assertEquals("DESTINATION_REFUSED", failureOf(refused).code());
            assertEquals("completed", refused.state().get("compensation"));
            assertEquals(Set.of("CONNECT"), proxy.requests());
            assertEquals(0, example.terminate());
        }
    }

    @Test
    void contextReachesTheHandlerAndMetricsReachAHookThatThrows() throws Exception {
        List<Object> seen = new CopyOnWriteArrayList<>();
        var metrics = new Metrics() {
            @Override
            public void slots(int busy, int total) {
                seen.add(busy);
                throw new IllegalStateException("broken hook");
            }

            @Override
            public void taskFinished(String task, Duration duration, String errorCode) {
                seen.add(task);
            }

            @Override
            public void connected(String address, boolean reconnect) {
                seen.add(address);
            }
        };
        worker = workerFor(
                        "context",
                        (value, ctx) -> List.of(
                                value, ctx.executionId(), ctx.traceparent().get()))
                .metrics(metrics)
                .start();
        Execution execution = start("context", 9007199254740993L);
        assertEquals(List.of(9007199254740993L, execution.id(), TRACEPARENT), execution.result(List.class));
        assertEquals(List.of(node.address(), 1, "context", 0), seen.subList(0, 4));
    }

    @Test
    void aFailureWithAReservedCodeAndALongMessageCounts() throws Exception {
        Handler<Object, ?> handler = (value, ctx) -> {
            throw new Failure("TIMEOUT", "€".repeat(20_000));
        };
        worker = workerFor("reserved", handler).start();
        var failure = failureOf(start("reserved", 1));
        assertEquals("TASK_FAILED", failure.code());
        assertEquals(Map.of("error_code", "TIMEOUT"), failure.details());
    }

    @Test
    void aTaskThatOutlastsTheGracePeriodReturnsWithTheSameAttempt() throws Exception {
        var started = new CompletableFuture<Context>();
        Handler<Object, ?> handler = (value, ctx) -> {
            started.complete(ctx);
            return new CompletableFuture<>().get();
        };
        worker = workerFor("slow", handler).start();
        Execution execution = start("slow", 1);
        Context first = started.get();
        worker.close();
        assertTrue(first.cancelled());
        worker = workerFor("slow", (value, ctx) -> List.of(ctx.attempt(), ctx.redelivery()))
                .start();
        assertEquals(List.of(1, true), execution.result(List.class));
    }

    @Test
    void resultFollowsSignalsAcrossRuns() throws Exception {
        client.deploy("""
                name: relay
                version: 1.0.0
                signals: {next: {}}
                steps:
                  - {id: next, await: {signal: next}}
                  - {id: again, when: "steps.next.output.more", continue_as_new: {input: {}}}
                result: "${steps.next.output}"
                """);
        Execution execution = client.start("relay", Map.of());
        execution.signal("next", Map.of("more", true), "first");
        execution.signal("next", Map.of("more", true), "first");
        execution.signal("next", Map.of("more", false));
        assertEquals(Map.of("more", false), execution.result(Map.class));
        assertEquals(2, execution.state().get("run"));
    }

    @Test
    void aWaitEndsOnInterruptOnCloseAndOnCancellation() throws Exception {
        Execution execution = start("unserved", 1);
        Thread.currentThread().interrupt();
        assertThrows(InterruptedException.class, () -> execution.result(Object.class));
        var closed = Client.at(node.address());
        closed.close();
        assertThrows(IllegalStateException.class, closed.execution(execution.id())::state);
        execution.cancel("not needed");
        assertEquals("CANCELLED", failureOf(execution).status());
    }

    @Test
    void theClientSkipsADeadNodeAndReportsOrbitsErrorCode() throws Exception {
        try (var notListening = new Socket()) {
            notListening.bind(new InetSocketAddress("127.0.0.1", 0));
            try (var both = Client.at("127.0.0.1:" + notListening.getLocalPort(), node.address())) {
                var error = assertThrows(OrbitException.class, () -> both.start("missing", Map.of()));
                assertEquals("WORKFLOW_NOT_FOUND", error.code());
            }
        }
    }

    @Test
    void anOutputThatTheStateOmitsIsFetched() throws Exception {
        worker = workerFor("large", (value, ctx) -> value).start();
        Execution execution = start("large", "x".repeat(2_000_000));
        assertEquals(2_000_000, execution.result(String.class).length());
        assertTrue(((List<?>) execution.state().get("omitted")).contains("output"));
    }
}
