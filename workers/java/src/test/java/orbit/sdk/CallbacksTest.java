package orbit.sdk;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.Message;
import io.grpc.Metadata;
import io.grpc.Status;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import orbit.api.v1.Orbit;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;

class CallbacksTest {
    private static DevNode node;
    private static Client client;

    @BeforeAll
    static void startNode() throws Exception {
        node = DevNode.start();
        client = node.client();
        client.deploy("""
                name: keyed
                version: 1.0.0
                signals: {paid: {}}
                steps: [{id: paid, await: {signal: paid, key: "${input.key}"}}]
                result: "${steps.paid.output}"
                """);
    }

    @AfterAll
    static void stopNode() {
        node.close();
    }

    private static Execution start(String name, Handler<Object, ?> handler) throws InterruptedException {
        client.deploy(Node.oneStep(name));
        node.start(node.worker().slots(1).task(name, "1.0.0", Object.class, handler));
        return client.start(name, Map.of("value", 1));
    }

    @Test
    void anEarlyKeyedSignalIsKeptAndDeduplicated() throws Exception {
        var options = new SignalByKeyOptions().dedupId("d").ttl(Duration.ZERO);
        assertThrows(OrbitException.class, () -> client.signalByKey("keyed", "paid", "7", 500, options));
        options.ttl(Duration.ofHours(1));
        assertEquals(
                "kept", client.signalByKey("keyed", "paid", "7", 500, options).state());
        assertTrue(client.signalByKey("keyed", "paid", "7", 500, options).duplicate());
        assertEquals(500, client.start("keyed", Map.of("key", 7)).result(Integer.class));
    }

    @Test
    void deferredTasksFreeTheirSlotAndEndByToken() throws Exception {
        var tokens = new LinkedBlockingQueue<String>();
        Execution paid = start("deferring", (input, ctx) -> {
            tokens.add(ctx.completionToken());
            return ctx.defer();
        });
        String first = tokens.take();
        Execution refused = client.start("deferring", Map.of("value", 2));
        String second = tokens.take();
        assertTrue(client.completeDeferred(first, 5).accepted());
        assertEquals(new DeferredTaskResult(false, Optional.of("already used")), client.completeDeferred(first, 6));
        assertEquals(5, paid.result(Integer.class));
        assertTrue(client.failDeferred(second, new Failure("REFUSED", "no").retryable(false))
                .accepted());
        var failed = assertThrows(ExecutionFailedException.class, () -> refused.result(Object.class));
        assertEquals("REFUSED", failed.code());
        var unknown = assertThrows(OrbitException.class, () -> client.completeDeferred("wrong", 5));
        assertEquals("NOT_FOUND", unknown.code());
    }

    @Test
    void deferringNeedsAToken() {
        var tester = TaskTester.of(Boolean.class, (withToken, ctx) -> {
            if (withToken) {
                assertEquals("test", ctx.completionToken());
            }
            return ctx.defer();
        });
        assertNull(tester.run(true, Object.class));
        assertTrue(tester.deferred());
        var failure = assertThrows(Failure.class, () -> tester.run(false, Object.class));
        assertEquals("NO_COMPLETION_TOKEN", failure.code());
        assertFalse(tester.deferred());
    }

    @Test
    void aStreamShowsHeartbeatsAndTheEnd() throws Exception {
        var seen = new CompletableFuture<String>();
        Execution execution = start("progress", (input, ctx) -> {
            ctx.heartbeat(50);
            return seen;
        });
        List<String> ends = new ArrayList<>();
        execution.stream().forEach(update -> {
            if (update.kind().equals("heartbeat")) {
                seen.complete(update.unit() + update.details(Integer.class));
            } else if (!update.kind().equals("event")) {
                ends.add(update.status());
            }
        });
        assertEquals(List.of("COMPLETED"), ends);
        assertEquals("only50", execution.result(String.class));
    }

    @Test
    void aSilentStreamResumesWithoutGapOrRepeat() throws Exception {
        Execution execution = client.start("keyed", Map.of("key", "silent"));
        var signalOnResume = new Interceptor() {
            @Override
            public Message interceptCall(Call call, Call.Sender next) throws InterruptedException {
                if (((Orbit.StreamExecutionRequest) call.request()).getFrom() > 1) {
                    client.signalByKey("keyed", "paid", "silent", 1);
                }
                return next.send(call);
            }
        };
        try (var reader = Client.at(node.address()).interceptor(signalOnResume)) {
            var request = Orbit.StreamExecutionRequest.newBuilder().setExecutionId(execution.id());
            var events = UpdateReader.stream(reader, request, 200)
                    .filter(update -> update.kind().equals("event"))
                    .map(ExecutionUpdate::event)
                    .toList();
            assertEquals(execution.history().toList(), events);
        }
    }

    @Test
    void aCloseOrAnInterruptEndsAStream() throws Exception {
        Execution execution = client.start("keyed", Map.of("key", "never"));
        var updates = execution.stream(
                new ExecutionStreamOptions().startAt(1, execution.history().count()));
        updates.forEach(update -> CompletableFuture.runAsync(updates::close));
        Thread.currentThread().interrupt();
        var error = assertThrows(OrbitException.class, execution.stream()::toList);
        assertTrue(Thread.interrupted());
        assertEquals("CANCELLED", error.code());
    }

    @Test
    void anOldNodeIsNamedAsTheCause() {
        var trailers = new Metadata();
        trailers.put(Endpoint.header("orbit-error-code"), "METHOD_NOT_ALLOWED");
        var error = OrbitException.of(Status.UNIMPLEMENTED, trailers, node.address());
        assertTrue(Failover.isPermanent(error) && error.getMessage().contains("too old"), error.getMessage());
    }
}
