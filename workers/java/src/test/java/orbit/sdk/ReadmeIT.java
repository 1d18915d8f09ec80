package orbit.sdk;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Needs the installed SDK: {@code mvn install surefire:test@installed}. It runs on the newest supported protobuf and
 * without the optional dependencies; the other tests run on the oldest and with them.
 */
class ReadmeIT {
    private static final String POM = """
            <project>
              <modelVersion>4.0.0</modelVersion>
              <groupId>example</groupId><artifactId>shop</artifactId><version>1</version>
              <properties><maven.compiler.release>25</maven.compiler.release></properties>
              <dependencies>%s</dependencies>
            </project>
            """;

    private static List<String> codeBlocks(String language) throws IOException {
        Pattern block = Pattern.compile("```" + language + "\n(.*?)```", Pattern.DOTALL);
        return block.matcher(Files.readString(Path.of("README.md")))
                .results()
                .map(match -> match.group(1))
                .toList();
    }

    @Test
    void theExamplesRunInAnEmptyProject(@TempDir Path dir) throws Exception {
        Files.writeString(
                dir.resolve("pom.xml"), POM.formatted(codeBlocks("xml").getFirst()));
        Path sources = Files.createDirectories(dir.resolve("src/main/java"));
        for (String code : codeBlocks("java")) {
            Files.writeString(sources.resolve(code.replaceFirst("(?s).*?public class (\\w+).*", "$1.java")), code);
        }
        String compile = "org.apache.maven.plugins:maven-compiler-plugin:3.16.0:compile";
        String copy = "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies";
        Program.start(dir, "mvn", "--batch-mode", "--quiet", compile, copy).output();

        assertTrue(Files.exists(dir.resolve("target/dependency/protobuf-java-4.37.1.jar")));

        String classPath = "target/classes:target/dependency/*";
        assertEquals("42", Program.java(dir, classPath, "Offline").output());
        try (var node = Node.start(dir);
                var worker = Program.java(dir, classPath, "Payments", node.address())) {
            assertEquals(
                    "charged 4500",
                    Program.java(dir, classPath, "Start", node.address()).output());
            assertEquals(0, worker.terminate());
        }
    }
}
