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
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import orbit.api.v1.Orbit;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;

class ReplyTest {
    private static final Map<String, Integer> INPUT = Map.of("n", 100);
    private static DevNode node;

    @BeforeAll
    static void deploy() throws Exception {
        node = DevNode.start();
        node.client().deploy(Files.readString(Path.of("../testdata/replies.yaml")));
    }

    @AfterAll
    static void stopNode() {
        node.close();
    }

    private static Execution open(String id) throws InterruptedException {
        return node.client().signalWithStart("divide", INPUT, new StartOptions().id(id), "open", 1, "open");
    }

    @Test
    void theDedupIdOfATimeoutGetsTheReply() throws Exception {
        var execution = node.client().execution("slow");
        var brief = new ReplyOptions().start("divide", INPUT).timeout(Duration.ofMillis(200));
        var error = assertThrows(ReplyTimeoutException.class, () -> execution.signalAndWait("by", 5, int.class, brief));
        var again = new ReplyOptions().dedupId(error.dedupId());
        assertEquals(20, open("slow").signalAndWait("by", 5, int.class, again));
        assertEquals(20, execution.signalAndWait("by", 5, int.class, again));
    }

    @Test
    void aFailureLeavesTheSignalUnanswered() {
        var error =
                assertThrows(SignalUnansweredException.class, () -> open("zero").signalAndWait("by", 0, int.class));
        assertEquals("EXPRESSION_ERROR", error.errorCode().orElseThrow());
    }

    @Test
    void aPendingReplyDoesNotResendTheSignal() throws Exception {
        var signals = new ArrayList<String>();
        var shortPolls = new Interceptor() {
            @Override
            public Message interceptCall(Call call, Call.Sender next) throws InterruptedException {
                if (!(call.request() instanceof Orbit.WaitReplyRequest wait)) {
                    signals.add(((Orbit.SignalExecutionRequest) call.request()).getDedupId());
                    return next.send(call);
                }
                assertEquals(List.of(wait.getDedupId()), signals);
                var brief = wait.toBuilder().setWaitMs(1).build();
                var response = next.send(new Call(call.method(), brief, call.metadata()));
                open("pending");
                return response;
            }
        };
        try (var client = Client.at(node.address()).interceptor(shortPolls)) {
            var options = new ReplyOptions().start("divide", INPUT);
            assertEquals(25, client.execution("pending").signalAndWait("by", 4, int.class, options));
        }
    }

    @Test
    void aRedriveCorrectsTheInput() throws Exception {
        var execution = node.client().start("invert", Map.of("n", 0));
        assertThrows(ExecutionFailedException.class, () -> execution.result(int.class));
        execution.redriveWith(new RedriveOptions().input(INPUT).changeCompensations());
        assertEquals(1, execution.result(int.class));
    }

    @Test
    void aRedriveEndsAnAttempt() throws Exception {
        var started = new CountDownLatch(1);
        node.client().deploy(Node.oneStep("hang"));
        node.start(node.worker().task("hang", "1.0.0", Object.class, (input, ctx) -> {
            started.countDown();
            return new CompletableFuture<>();
        }));
        var execution = node.client().start("hang", Map.of("value", 1));
        started.await();
        execution.redriveWith(new RedriveOptions().endAttempt().resolve(true), "only");
        assertTrue(execution.result(boolean.class));
    }
}
