package orbit.sdk;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SecurityTest {
    @TempDir
    private static Path dir;

    private static Node node;
    private static Endpoint tls;
    private static String token;

    @BeforeAll
    static void startNode() throws Exception {
        token = Program.start(dir, Program.ORBIT, "token", "new").output();
        Program.start(dir, Program.ORBIT, "tls", "dev", "--client=shop", ".").output();
        Files.writeString(dir.resolve("token"), token);
        Files.writeString(dir.resolve("callers.toml"), "[[worker]]\nid='shop'\nclient_cert='shop'\ntasks=['echo']");
        node = Node.start(
                dir,
                "--tls-cert=node.pem",
                "--tls-key=node-key.pem",
                "--tls-ca=ca.pem",
                "--auth-admin-token-file=token",
                "--auth-callers-file=callers.toml",
                "--auth-client-ca=ca.pem");
        tls = Endpoint.of(node.address()).withTls(dir.resolve("ca.pem"));
    }

    @AfterAll
    static void stopNode() {
        node.close();
    }

    private static Worker echo(Endpoint endpoint) {
        return Worker.at(endpoint).id("shop").task("echo", "1.0.0", Object.class, (value, ctx) -> value);
    }

    private static void assertServes(Endpoint endpoint) throws InterruptedException {
        RunningWorker worker = echo(endpoint).start();
        try (worker;
                var client = Client.at(tls.withToken(token))) {
            client.deploy(Node.oneStep("echo"));
            assertEquals(7, client.start("echo", Map.of("value", 7)).result(Integer.class));
        }
    }

    @Test
    void aWorkerAuthenticatesWithAToken() throws Exception {
        assertServes(tls.withToken(() -> token));
    }

    @Test
    void aWorkerAuthenticatesWithACertificate() throws Exception {
        assertServes(tls.withTls(dir.resolve("ca.pem"), dir.resolve("shop.pem"), dir.resolve("shop-key.pem")));
    }

    @Test
    void aWrongTokenStopsTheWorker() {
        var error = assertThrows(OrbitException.class, echo(tls.withToken("wrong"))::run);
        assertEquals("UNAUTHENTICATED", error.code());
    }

    @Test
    void aNodeWithAnUntrustedCertificateIsRefused() {
        try (var client = Client.at(tls.withTls().withToken(token)).retryFor(Duration.ZERO)) {
            var error = assertThrows(OrbitException.class, () -> client.start("echo", Map.of()));
            assertTrue(error.getMessage().contains("SSLHandshakeException"), error.getMessage());
        }
    }
}
