package orbit.sdk;

import io.grpc.Deadline;
import java.io.IOException;
import java.net.HttpURLConnection;
import java.net.Proxy;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/**
 * A throwaway {@code orbit dev} on free loopback ports, for workflow tests with real handlers.
 *
 * <pre>{@code
 * try (var node = DevNode.start()) {
 *     node.start(node.worker().task("double", "1.0.0", Integer.class, (n, ctx) -> 2 * n));
 *     node.client().deploy(yaml);
 *     assertEquals(42, node.client().start("doubling", Map.of("n", 21)).result(Integer.class));
 * }
 * }</pre>
 */
public final class DevNode implements AutoCloseable {
    private static final long START_TIMEOUT_MS = 60_000;
    private static final int POLL_MS = 20;
    private static final int PROBE_TIMEOUT_MS = 5_000;
    private static final int OUTPUT_CHARS = 4_000;

    private final List<RunningWorker> workers = new CopyOnWriteArrayList<>();
    private final Thread exitHook = new Thread(this::destroy);
    private final Path dir = Files.createTempDirectory("orbit-dev-");
    private volatile Process process;
    private Map<?, ?> addresses;
    private Client client;

    private DevNode() throws IOException {}

    /** Starts the program in ORBIT_BIN, or else {@code orbit} on the PATH, and waits until it is ready. */
    public static DevNode start(String... flags) throws IOException, InterruptedException {
        String program = System.getenv("ORBIT_BIN");
        return start(Path.of(program == null || program.isEmpty() ? "orbit" : program), flags);
    }

    /** Starts the given program, and waits until it is ready. */
    public static DevNode start(Path program, String... flags) throws IOException, InterruptedException {
        var node = new DevNode();
        try {
            Runtime.getRuntime().addShutdownHook(node.exitHook);
            node.launch(program, flags);
            node.awaitReady();
            node.client = Client.at(node.address());
            return node;
        } catch (Throwable error) {
            node.close();
            throw error;
        }
    }

    /** Starts a worker that stops with this node. */
    public RunningWorker start(Worker worker) {
        RunningWorker running = worker.start();
        workers.add(running);
        return running;
    }

    /** The gRPC address, as {@code host:port}. */
    public String address() {
        return (String) addresses.get("grpc");
    }

    /** The HTTP address, as {@code host:port}. */
    public String httpAddress() {
        return (String) addresses.get("http");
    }

    /** A client that is closed with this node. */
    public Client client() {
        return client;
    }

    /** A new worker for this node, without a grace period. Add its tasks, and pass it to {@link #start(Worker)}. */
    public Worker worker() {
        return Worker.at(address()).id("test").grace(Duration.ZERO);
    }

    /** Stops the workers, kills the node and removes its data. */
    @Override
    public void close() {
        workers.forEach(RunningWorker::close);
        if (client != null) {
            client.close();
        }
        destroy();
        try {
            Runtime.getRuntime().removeShutdownHook(exitHook);
        } catch (IllegalStateException exiting) {
            // The hook finds nothing left to do.
        }
    }

    private void launch(Path program, String[] flags) throws IOException {
        var builder = new ProcessBuilder(
                program.toString(), "dev", "--data-dir", dir.resolve("data").toString());
        builder.command().addAll(List.of(flags));
        Map<String, String> env = builder.environment();
        env.keySet().removeIf(name -> name.startsWith("ORBIT_") || name.startsWith("OTEL_"));
        env.put("ORBIT_CLUSTER_SHARDS", "1");
        List.of("HTTP", "GRPC", "PEER", "HEALTH").forEach(name -> env.put("ORBIT_" + name + "_LISTEN", "127.0.0.1:0"));
        try {
            process = builder.redirectErrorStream(true)
                    .redirectOutput(dir.resolve("output").toFile())
                    .start();
        } catch (IOException e) {
            throw new IOException("cannot run " + program + "; put orbit on the PATH or set ORBIT_BIN", e);
        }
    }

    private void awaitReady() throws IOException, InterruptedException {
        Deadline deadline = Deadline.after(START_TIMEOUT_MS, TimeUnit.MILLISECONDS);
        while (!isReady()) {
            if (process.waitFor(POLL_MS, TimeUnit.MILLISECONDS) || deadline.isExpired()) {
                String output = new String(Files.readAllBytes(dir.resolve("output")), StandardCharsets.UTF_8);
                throw new IOException("orbit dev did not become ready:\n"
                        + output.substring(Math.max(0, output.length() - OUTPUT_CHARS)));
            }
        }
    }

    private boolean isReady() {
        try {
            addresses = JacksonCodec.DEFAULT.decode(Files.readAllBytes(dir.resolve("data/addresses.json")), Map.class);
            URI uri = URI.create("http://" + addresses.get("health") + "/readyz");
            var probe = (HttpURLConnection) uri.toURL().openConnection(Proxy.NO_PROXY);
            probe.setConnectTimeout(PROBE_TIMEOUT_MS);
            probe.setReadTimeout(PROBE_TIMEOUT_MS);
            try {
                return probe.getResponseCode() == HttpURLConnection.HTTP_OK;
            } finally {
                probe.disconnect();
            }
        } catch (IOException | IllegalArgumentException starting) {
            return false;
        }
    }

    private synchronized void destroy() {
        if (process != null) {
            process.destroyForcibly().onExit().join();
        }
        if (Files.exists(dir)) {
            try (Stream<Path> files = Files.walk(dir)) {
                for (Path file : files.sorted(Comparator.reverseOrder()).toList()) {
                    Files.delete(file);
                }
            } catch (IOException e) {
                Log.warn("cannot remove " + dir + ": " + e);
            }
        }
    }
}
