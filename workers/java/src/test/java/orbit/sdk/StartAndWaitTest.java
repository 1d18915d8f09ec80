package orbit.sdk;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.Message;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.UnaryOperator;
import orbit.api.v1.Orbit;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;

class StartAndWaitTest {
    private static DevNode node;

    @BeforeAll
    static void deploy() throws Exception {
        node = DevNode.start();
        node.client().deploy(Files.readString(Path.of("../testdata/start-and-wait.yaml")));
    }

    @AfterAll
    static void stopNode() {
        node.close();
    }

    /** The requests of a call whose waiting start is changed on its way. */
    private static String requests(UnaryOperator<Orbit.StartExecutionRequest.Builder> change) throws Exception {
        List<String> methods = new ArrayList<>();
        Interceptor recorder = new Interceptor() {
            @Override
            public Message interceptCall(Call call, Call.Sender next) throws InterruptedException {
                methods.add(call.method().replaceAll(".*/|Execution", ""));
                if (call.request() instanceof Orbit.StartExecutionRequest start && start.hasWaitMs()) {
                    assertTrue(start.hasExecutionId());
                    return next.send(
                            call.withRequest(change.apply(start.toBuilder()).build()));
                }
                return next.send(call);
            }
        };
        try (var client = Client.at(node.address()).interceptor(recorder)) {
            assertEquals(20, client.startAndWait("nap", Map.of("n", 5), int.class));
            String sent = String.join(" ", methods);
            assertThrows(ExecutionFailedException.class, () -> client.startAndWait("nap", Map.of("n", 0), int.class));
            return sent;
        }
    }

    @Test
    void aFinalStateNeedsOneRequest() throws Exception {
        assertEquals("Start", requests(start -> start.setWaitMs(10_000)));
    }

    @Test
    void anUnfinishedOrAbsentStateIsFollowedByAWait() throws Exception {
        assertEquals("Start Wait", requests(start -> start.setWaitMs(0)));
        assertEquals("Start Wait", requests(start -> start.clearWaitMs()));
    }

    @Test
    void aRefusedWaitDoesNotPreventTheStart() throws Exception {
        assertEquals("Start Start Wait", requests(start -> {
            throw new OrbitException("FORBIDDEN", "the caller may not read", null);
        }));
    }

    @Test
    void onlyARepeatThatMayHaveArrivedStatesItsAge() throws Exception {
        try (var fake = new FakeNode();
                var client = Client.at(fake.address())) {
            fake.refusals.addAll(List.of("NO_LEADER", "OUTCOME_UNKNOWN", "NOT_FOUND"));
            var error = assertThrows(OrbitException.class, () -> client.startAndWait("nap", Map.of(), int.class));
            assertEquals("NOT_FOUND", error.code());
            assertEquals(
                    List.of(false, false, true),
                    fake.ages.stream().map(Objects::nonNull).toList());
        }
    }

    @Test
    void anUnknownOutcomeNamesTheGeneratedId() throws Exception {
        try (var fake = new FakeNode();
                var client = Client.at(fake.address()).retryFor(Duration.ZERO)) {
            fake.refusals.add("OUTCOME_UNKNOWN");
            var error = assertThrows(OrbitException.class, () -> client.startAndWait("nap", Map.of(), int.class));
            assertEquals("OUTCOME_UNKNOWN", error.code());
            assertTrue(error.getMessage().matches(".*; execution [-0-9a-f]{36} may have started"));
        }
    }

    @Test
    void anInterruptEndsTheCall() {
        assertThrows(
                InterruptedException.class,
                () -> requests(start -> {
                    Thread.currentThread().interrupt();
                    return start;
                }));
    }
}
