package orbit.sdk;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** A real node on free loopback ports. */
record Node(Program program, String address) implements AutoCloseable {
    static Node start(Path dir, String... flags) throws IOException {
        var command = new ArrayList<>(List.of(Program.ORBIT, "dev", "--cluster-shards=1", "--log-level=error"));
        List.of("http", "grpc", "peer", "health").forEach(name -> command.add("--" + name + "-listen=127.0.0.1:0"));
        command.addAll(List.of(flags));
        var program = Program.start(dir, command.toArray(String[]::new));
        String line = program.process()
                .inputReader()
                .lines()
                .filter(text -> text.strip().startsWith("gRPC"))
                .findFirst()
                .orElseThrow(() -> new IOException("the node exited before it printed its address"));
        return new Node(program, line.split("://")[1]);
    }

    /** A workflow that passes {@code input.value} to the task of the same name and returns its output. */
    static String oneStep(String name) {
        return """
                name: NAME
                version: 1.0.0
                tasks: {NAME: {version: 1.0.0}}
                steps: [{id: only, task: NAME, input: "${input.value}", retry: {max_attempts: 2, initial_delay: 10ms}}]
                result: "${steps.only.output}"
                """.replace("NAME", name);
    }

    @Override
    public void close() {
        program.close();
    }
}
