package orbit.sdk;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.net.HttpURLConnection;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Runs a service under Spring Boot's managed versions: {@code mvn install surefire:test@spring-boot}. */
class SpringBootIT {
    @ParameterizedTest
    @ValueSource(strings = {"3.5.16", "4.1.3", "4.2.1"})
    void theServiceRunsAWorkflowAndFinishesItsTaskOnSigterm(String version, @TempDir Path dir) throws Exception {
        Path example = Path.of("spring-boot");
        String pom = Files.readString(example.resolve("pom.xml"));
        Files.writeString(
                dir.resolve("pom.xml"),
                pom.replaceFirst("<version>.*</version>", "<version>" + version + "</version>"));
        Path source = Path.of("src/main/java/shop/Shop.java");
        Files.createDirectories(dir.resolve(source).getParent());
        Files.copy(example.resolve(source), dir.resolve(source));
        Program.start(dir, "mvn", "--batch-mode", "--quiet", "package").output();
        try (var node = DevNode.start();
                var service = Program.java(
                        dir,
                        "target/shop.jar",
                        "org.springframework.boot.loader.launch.JarLauncher",
                        "--server.address=127.0.0.1",
                        "--server.port=0",
                        "--orbit.address=" + node.address(),
                        "--logging.pattern.console=%X{execution} %m%n")) {
            String port = awaitLine(service, "started on port").replaceFirst(".*port (\\d+).*", "$1");
            var post = (HttpURLConnection) URI.create("http://127.0.0.1:" + port + "/orders/o-1?cents=45")
                    .toURL()
                    .openConnection();
            post.setRequestMethod("POST");
            assertEquals(200, post.getResponseCode());
            awaitLine(service, "o-1 charging 45");
            // Process.destroy() would close the output.
            service.process().toHandle().destroy();
            assertEquals(143, service.process().waitFor());
            assertEquals("COMPLETED", node.client().execution("o-1").state().get("status"));
            assertTrue(node.client().execution("o-1").result(Map.class).get("at") instanceof String);
        }
    }

    private static String awaitLine(Program program, String text) {
        return program.process()
                .inputReader()
                .lines()
                .peek(System.out::println)
                .filter(line -> line.contains(text))
                .findFirst()
                .orElseThrow();
    }
}
