package orbit.sdk;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.grpc.Status;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.ProxySelector;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import orbit.api.v1.Orbit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ConnectionTest {
    private final FakeNode node = new FakeNode();
    private final AtomicInteger reads = new AtomicInteger();
    private final Endpoint rotating = Endpoint.of(node.address()).withToken(() -> "t" + reads.incrementAndGet());

    ConnectionTest() throws IOException {}

    @AfterEach
    void stopNode() {
        node.close();
    }

    private static RunningWorker worker(Endpoint endpoint) {
        return Worker.at(endpoint)
                .id("test")
                .task("one", "1", Void.class, (input, ctx) -> 1)
                .start();
    }

    @Test
    void aRequestIsRetriedOnceIfTheTokenHasChanged() throws Exception {
        try (var client = Client.at(rotating);
                var fixed = Client.at(rotating.withToken("same"))) {
            node.refusals.add("UNAUTHENTICATED");
            client.execution("e").redrive();
            assertEquals(List.of("Bearer t1", "Bearer t3"), node.calls);
            node.refusals.addAll(List.of("UNAUTHENTICATED", "UNAUTHENTICATED", "UNAUTHENTICATED"));
            assertThrows(OrbitException.class, client.execution("e")::pause);
            assertThrows(OrbitException.class, fixed.execution("e")::pause);
            assertEquals(5, node.calls.size());
        }
    }

    @Test
    void aHelloIsRetriedOnceIfTheTokenHasChanged() throws Exception {
        node.refusals.addAll(List.of("UNAUTHENTICATED", "UNAUTHENTICATED"));
        assertThrows(OrbitException.class, worker(rotating)::await);
        assertEquals(2, node.calls.size());
    }

    @Test
    void aTokenFileIsReadAgainAndMayBeMissing(@TempDir Path dir) throws IOException {
        Path file = Files.writeString(dir.resolve("token"), "first\n");
        Endpoint endpoint = rotating.withTokenFile(file);
        Files.writeString(file, "second\n");
        assertEquals("second", endpoint.readToken());
        Files.writeString(file, "");
        assertEquals("second", endpoint.readToken());
        Files.delete(file);
        assertEquals("second", endpoint.readToken());
    }

    @Test
    void theErrorsOfAProxyAreRetried() throws Exception {
        node.refusals.addAll(List.of(Status.UNAUTHENTICATED, Status.PERMISSION_DENIED));
        try (var client = Client.at(node.address())) {
            client.execution("e").pause();
        }
        node.refusals.add(Status.UNAUTHENTICATED);
        RunningWorker worker = worker(Endpoint.of(node.address()));
        try (worker) {
            node.stream.get();
        }
        assertEquals(5, node.calls.size());
    }

    @Test
    void anErrorNamesTheProxy() {
        ProxySelector original = ProxySelector.getDefault();
        ProxySelector.setDefault(ProxySelector.of(new InetSocketAddress("127.0.0.1", 3128)));
        try {
            String message =
                    OrbitException.of(Status.UNAVAILABLE, null, node.address()).getMessage();
            assertTrue(message.contains("proxy 127.0.0.1:3128"), message);
        } finally {
            ProxySelector.setDefault(original);
        }
    }

    @Test
    void anUnsafeRequestIsRetriedOnlyIfItHadNoEffect() throws Exception {
        try (var notListening = new Socket()) {
            notListening.bind(new InetSocketAddress("127.0.0.1", 0));
            try (var client = Client.at("127.0.0.1:" + notListening.getLocalPort(), node.address())) {
                node.refusals.add("NO_LEADER");
                client.execution("e").redrive();
                var request = Orbit.RedriveExecutionRequest.getDefaultInstance();
                node.refusals.addAll(List.of("OUTCOME_UNKNOWN", Status.UNAVAILABLE));
                assertEquals(
                        "OUTCOME_UNKNOWN",
                        assertThrows(OrbitException.class, client.execution("e")::redrive)
                                .code());
                assertThrows(OrbitException.class, () -> client.stub().redriveExecution(request));
                assertEquals(4, node.calls.size());
            }
        }
    }
}
