import com.fasterxml.jackson.annotation.JsonProperty;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import orbit.sdk.Context;
import orbit.sdk.Failure;
import orbit.sdk.Worker;

/** The worker that docs/conformance.md specifies. */
final class ConformanceWorker {
    private static final String VERSION = "1.0.0";
    private static final long POLL_MS = 20;

    record Fail(
            String mode,
            String code,
            String message,
            Boolean retryable,
            Boolean unknown,
            Object details,
            @JsonProperty("retry_after_ms") Long retryAfterMs) {}

    record Wait(long ms, String until, String log) {}

    record Beat(int count, Boolean fail) {}

    record Big(int bytes) {}

    private ConformanceWorker() {}

    public static void main(String[] args) {
        Map<String, String> env = System.getenv();
        Worker worker = Worker.at(env.getOrDefault("ORBIT_ADDRESSES", "127.0.0.1:7401"))
                .id(env.getOrDefault("ORBIT_WORKER_ID", "conformance-java"))
                .slots(Integer.parseInt(env.getOrDefault("ORBIT_SLOTS", "4")))
                .grace(Duration.ofMillis(Long.parseLong(env.getOrDefault("ORBIT_GRACE_MS", "30000"))))
                .task("echo", VERSION, Object.class, (input, ctx) -> input)
                .task("fail", VERSION, Fail.class, (input, ctx) -> fail(input))
                .task("sleep", VERSION, Wait.class, (input, ctx) -> await(input, true))
                .task("block", VERSION, Wait.class, (input, ctx) -> await(input, false))
                .task("beat", VERSION, Beat.class, ConformanceWorker::beat)
                .task("big", VERSION, Big.class, (input, ctx) -> "x".repeat(input.bytes()));
        Optional.ofNullable(env.get("ORBIT_SESSION_FILE")).map(Path::of).ifPresent(worker::sessionFile);
        worker.run();
    }

    private static double fail(Fail input) {
        return switch (input.mode()) {
            case "invalid_output" -> Double.NaN;
            case "failure" ->
                throw new Failure(input.code(), input.message())
                        .retryable(!Boolean.FALSE.equals(input.retryable()))
                        .unknown(Boolean.TRUE.equals(input.unknown()))
                        .retryAfter(input.retryAfterMs() == null ? null : Duration.ofMillis(input.retryAfterMs()))
                        .details(input.details());
            default -> throw new IllegalStateException(input.message());
        };
    }

    private static String await(Wait input, boolean cancellable) throws IOException, InterruptedException {
        log(input, "started");
        long started = System.nanoTime();
        long leftMs = input.ms();
        while (leftMs > 0 && (input.until() == null || !Files.exists(Path.of(input.until())))) {
            try {
                Thread.sleep(Math.min(leftMs, POLL_MS));
            } catch (InterruptedException e) {
                if (cancellable) {
                    log(input, "cancelled");
                    throw e;
                }
            }
            leftMs = input.ms() - TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - started);
        }
        return cancellable ? "slept" : "blocked";
    }

    private static Object beat(Beat input, Context ctx) {
        for (int n = 1; n <= input.count(); n++) {
            ctx.heartbeat(Map.of("n", n));
        }
        if (Boolean.TRUE.equals(input.fail())) {
            throw new Failure("BEAT_FAILED", "failed as requested");
        }
        return ctx.lastDetails(Object.class).orElse(null);
    }

    private static void log(Wait input, String line) throws IOException {
        if (input.log() != null) {
            Files.writeString(Path.of(input.log()), line + "\n", StandardOpenOption.CREATE, StandardOpenOption.APPEND);
        }
    }
}
