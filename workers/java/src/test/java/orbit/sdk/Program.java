package orbit.sdk;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** A child process that is killed on close, and at the latest when the JVM exits. */
record Program(Process process) implements AutoCloseable {
    static final String ORBIT = System.getenv().getOrDefault("ORBIT_BIN", "orbit");

    static Program start(Path dir, String... command) throws IOException {
        Process process = new ProcessBuilder(command)
                .directory(dir.toFile())
                .redirectError(ProcessBuilder.Redirect.INHERIT)
                .start();
        Runtime.getRuntime().addShutdownHook(new Thread(process::destroyForcibly));
        return new Program(process);
    }

    static Program java(Path dir, String classPath, String... args) throws IOException {
        String options = "@" + Path.of("conformance/jvm.options").toAbsolutePath();
        var command =
                new ArrayList<>(List.of(System.getProperty("java.home") + "/bin/java", options, "-cp", classPath));
        command.addAll(List.of(args));
        return start(dir, command.toArray(String[]::new));
    }

    /** Waits for a successful exit and returns the standard output. */
    String output() throws IOException, InterruptedException {
        String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        assertEquals(0, process.waitFor(), output);
        return output.strip();
    }

    /** Sends SIGTERM and returns the exit status. */
    int terminate() throws InterruptedException {
        process.destroy();
        return process.waitFor();
    }

    @Override
    public void close() {
        process.destroyForcibly().onExit().join();
    }
}
