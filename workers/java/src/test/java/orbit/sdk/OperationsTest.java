package orbit.sdk;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.Message;
import io.opentelemetry.api.common.AttributeKey;
import io.opentelemetry.api.trace.SpanKind;
import io.opentelemetry.sdk.OpenTelemetrySdk;
import io.opentelemetry.sdk.testing.exporter.InMemorySpanExporter;
import io.opentelemetry.sdk.trace.SdkTracerProvider;
import io.opentelemetry.sdk.trace.data.SpanData;
import io.opentelemetry.sdk.trace.export.SimpleSpanProcessor;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.logging.Logger;
import orbit.api.v1.Orbit;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;

class OperationsTest {
    private static DevNode node;
    private static Client client;

    @BeforeAll
    static void startNode() throws Exception {
        node = DevNode.start();
        client = node.client();
    }

    @AfterAll
    static void stopNode() {
        node.close();
    }

    private static Worker worker(String name, Handler<Object, ?> handler) throws InterruptedException {
        client.deploy(Node.oneStep(name));
        return node.worker().task(name, "1.0.0", Object.class, handler);
    }

    @Test
    void aNodeThatCannotStartShowsItsOutput() {
        var error = assertThrows(IOException.class, () -> DevNode.start("--no-such-flag"));
        assertTrue(error.getMessage().contains("--no-such-flag"), error.getMessage());
    }

    @Test
    void schedulesAndDelayedStarts() throws Exception {
        client.deploy("{name: report, version: 1.0.0, steps: [{id: n, compute: '1'}], result: '${input.n}'}");
        var input = Map.of("n", 7);
        var at = new StartOptions().id("delayed").startAt(Instant.parse("2100-01-01T00:00:00Z"));
        assertEquals(
                4_102_444_800_000L, client.start("report", input, at).state().get("start_at_ms"));
        assertThrows(IllegalArgumentException.class, () -> client.signalWithStart("report", input, at, "go", input));
        var after = new StartOptions().startAfter(Duration.ofHours(1));
        assertTrue(client.start("report", input, after).state().containsKey("start_at_ms"));

        Schedule schedule = client.schedule("leap");
        var settings = new ScheduleSettings().workflow("report").input(input).cron("0 9 29 2 *");
        long revision = schedule.create(settings.jitter("1s")).getRevision();
        assertEquals(
                0, schedule.createOrReplace(settings.timezone("Asia/Tokyo")).getNextAtMs(0) % 86_400_000);
        assertFalse(schedule.update(new ScheduleSettings().jitter("")).hasJitter());
        var stale = assertThrows(OrbitException.class, () -> schedule.update(settings, revision));
        assertEquals("SCHEDULE_CONFLICT", stale.code());
        schedule.pause();
        assertTrue(schedule.state().getPaused());
        schedule.resume();
        assertFalse(client.listSchedules("report").toList().getFirst().getPaused());

        assertEquals(7, schedule.trigger().result(Integer.class));
        assertEquals(1, client.list(new ExecutionFilter().schedule("leap")).count());
        assertEquals(2, schedule.backfill(Instant.EPOCH, Instant.parse("1977-01-01T00:00:00Z")));
        var last = new LastRequest();
        try (var recorded = Client.at(node.address()).interceptor(last)) {
            recorded.schedule("leap").backfillKeepingLive(Instant.EPOCH, Instant.parse("1973-01-01T00:00:00Z"));
            assertTrue(((Orbit.BackfillScheduleRequest) last.request).getKeepLive());
        }
        schedule.delete();
        assertEquals(0, client.listSchedules().count());
    }

    @Test
    void anExecutionIsSignalledPausedResumedAndDeleted() throws Exception {
        client.deploy("""
                name: inbox
                version: 1.0.0
                signals: {note: {}, done: {}}
                steps: [{id: done, await: {signal: done}}]
                """);
        var options = new StartOptions().id("inbox").priority(1).fairnessKey("a");
        Execution execution = client.signalWithStart("inbox", Map.of(), options, "note", Map.of());
        var created = execution.history().findFirst().orElseThrow();
        assertEquals("1 a", created.get("priority") + " " + created.get("fairness_key"));
        assertTrue(execution.created());
        execution.pause();
        assertFalse(client.signalWithStart("inbox", Map.of(), options, "done", Map.of())
                .created());
        assertEquals("PAUSED", execution.state().get("status"));
        execution.resume();
        execution.result(Object.class);
        assertFalse(client.start("inbox", Map.of(), options).created());
        execution.delete();
        assertTrue(client.start("inbox", Map.of(), options).created());
        assertTrue(client.stub()
                .listWorkflows(Orbit.ListWorkflowsRequest.getDefaultInstance())
                .toString()
                .contains("inbox"));
    }

    @Test
    void aFailedExecutionIsRedriven() throws Exception {
        node.start(worker("refuse", (value, ctx) -> {
            throw new Failure("REFUSED", "no").retryable(false);
        }));
        Execution execution = client.start("refuse", Map.of("value", 1));
        assertThrows(ExecutionFailedException.class, () -> execution.result(Object.class));
        execution.resolveSteps(7, "only");
        assertEquals(7, execution.result(Integer.class));
    }

    @Test
    void aRedriveLogsTheWarningsOfTheNode() throws Exception {
        client.deploy("""
                name: partly
                version: 1.0.0
                signals: {go: {}}
                steps: [{id: a, sleep: 1h}, {id: b, await: {signal: go, timeout: 1ms}}]
                """);
        Execution execution = client.start("partly", Map.of());
        assertThrows(ExecutionFailedException.class, () -> execution.result(Object.class));
        List<String> logged = new CopyOnWriteArrayList<>();
        var logger = Logger.getLogger("orbit.sdk");
        logger.setFilter(entry -> logged.add(entry.getMessage()));
        try {
            execution.redrive("b");
        } finally {
            logger.setFilter(null);
        }
        assertTrue(logged.toString().contains("also run again: `a`"), logged::toString);
    }

    @Test
    void listsAndHistoriesArePaged() throws Exception {
        client.deploy(Node.oneStep("listed"));
        client.deploy(Node.oneStep("unlisted"));
        client.start("unlisted", Map.of("value", 1));
        for (String id : List.of("l-1", "l-2", "l-3")) {
            client.start("listed", Map.of("value", 1), new StartOptions().id(id));
        }
        client.execution("l-1").pause();
        var filter = new ExecutionFilter()
                .workflow("listed")
                .status("running", "paused")
                .since(Instant.EPOCH);
        assertEquals(new ExecutionCount(3, false), client.count(filter));
        ExecutionPage page = client.listPage(filter, 2, null);
        assertEquals(2, page.executions().size());
        assertEquals(
                1,
                client.listPage(filter, 2, page.nextCursor().orElseThrow())
                        .executions()
                        .size());
        try (var paging = Client.at(node.address()).interceptor(new OneItemPerPage())) {
            assertEquals(
                    List.of("l-1", "l-2", "l-3"),
                    paging.list(filter).map(ExecutionSummary::id).sorted().toList());
            var events = client.execution("l-1").history().toList();
            assertTrue(events.size() > 1);
            assertEquals(
                    events,
                    paging.execution("l-1").history().limit(events.size()).toList());
            assertEquals(
                    events.get(1),
                    paging.execution("l-1").history(1, 2).findFirst().orElseThrow());
        }
        assertEquals(
                List.of("l-1"),
                client.list(filter.status("PAUSED")).map(ExecutionSummary::id).toList());
    }

    @Test
    void aCheckpointAfterTheGracePeriodReachesTheNextWorker() throws Exception {
        var started = new CompletableFuture<Void>();
        RunningWorker first = node.start(worker("save", (value, ctx) -> {
            try {
                started.complete(null);
                return new CompletableFuture<>().get();
            } finally {
                ctx.heartbeat(List.of(ctx.shuttingDown(), ctx.cancelReason()));
            }
        }));
        Execution execution = client.start("save", Map.of("value", 1));
        started.get();
        first.close();
        node.start(worker("save", (value, ctx) -> ctx.lastDetails(Object.class)));
        assertEquals(List.of(true, "SHUTDOWN"), execution.result(List.class));
    }

    @Test
    void theShutdownSignalCancelsNothing() throws Exception {
        var started = new CompletableFuture<Void>();
        Handler<Object, ?> handler = (value, ctx) -> {
            started.complete(null);
            return List.of(ctx.awaitShutdown(Duration.ofHours(1)), ctx.cancelled());
        };
        RunningWorker running = node.start(worker("finish", handler).grace(Duration.ofHours(1)));
        Execution execution = client.start("finish", Map.of("value", 1));
        started.get();
        running.close();
        assertEquals(List.of(true, false), execution.result(List.class));
    }

    @Test
    void aTaskSpanJoinsTheTraceOfTheStart() throws Exception {
        var spans = InMemorySpanExporter.create();
        var provider = SdkTracerProvider.builder().addSpanProcessor(SimpleSpanProcessor.create(spans));
        var tracing = new OpenTelemetryInterceptor(
                OpenTelemetrySdk.builder().setTracerProvider(provider.build()).build());
        node.start(worker(
                        "traced",
                        (value, ctx) -> CompletableFuture.failedFuture(new Failure("REFUSED", "no").retryable(false)))
                .interceptor(tracing));
        try (var traced = Client.at(node.address()).interceptor(tracing)) {
            String id = traced.start("traced", Map.of("value", 1)).id();
            assertThrows(
                    ExecutionFailedException.class, () -> client.execution(id).result(Object.class));
            Map<SpanKind, SpanData> byKind = new EnumMap<>(SpanKind.class);
            spans.getFinishedSpanItems().forEach(span -> byKind.put(span.getKind(), span));
            SpanData start = byKind.get(SpanKind.CLIENT);
            SpanData task = byKind.get(SpanKind.CONSUMER);
            assertEquals("orbit.api.v1.OrbitService/StartExecution", start.getName());
            assertEquals(id, start.getAttributes().get(AttributeKey.stringKey("orbit.execution.id")));
            assertEquals("task traced", task.getName());
            assertEquals(start.getTraceId(), task.getTraceId());
            assertEquals("REFUSED", task.getAttributes().get(AttributeKey.stringKey("error.type")));
        }
    }

    private static final class LastRequest implements Interceptor {
        private Message request;

        @Override
        public Message interceptCall(Call call, Call.Sender next) throws InterruptedException {
            request = call.request();
            return next.send(call);
        }
    }

    private static final class OneItemPerPage implements Interceptor {
        @Override
        public Message interceptCall(Call call, Call.Sender next) throws InterruptedException {
            var limit = call.request().getDescriptorForType().findFieldByName("limit");
            return next.send(call.withRequest(
                    call.request().toBuilder().setField(limit, 1).build()));
        }
    }
}
