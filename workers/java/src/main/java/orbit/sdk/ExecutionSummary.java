package orbit.sdk;

import java.time.Instant;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import orbit.api.v1.Orbit;

/** An execution in a list. */
public final class ExecutionSummary {
    private final Orbit.ExecutionSummary summary;

    ExecutionSummary(Orbit.ExecutionSummary summary) {
        this.summary = summary;
    }

    /** The execution id. */
    public String id() {
        return summary.getExecutionId();
    }

    /** The number of the latest run. */
    public int run() {
        return summary.getRun();
    }

    /** The workflow's name. */
    public String workflow() {
        return summary.getWorkflow();
    }

    /** The workflow's version. */
    public String version() {
        return summary.getVersion();
    }

    /** The status of the latest run, such as RUNNING. */
    public String status() {
        return summary.getStatus();
    }

    /** The number of suspended units. */
    public long attention() {
        return summary.getAttention();
    }

    /** The start of the first run. */
    public Instant createdAt() {
        return Instant.ofEpochMilli(summary.getCreatedAtMs());
    }

    /** The time of the last change. */
    public Instant updatedAt() {
        return Instant.ofEpochMilli(summary.getUpdatedAtMs());
    }

    /** The end of the latest run. */
    public Optional<Instant> finishedAt() {
        return summary.hasFinishedAtMs()
                ? Optional.of(Instant.ofEpochMilli(summary.getFinishedAtMs()))
                : Optional.empty();
    }

    /** The searchable attributes. */
    public Map<?, ?> attributes() {
        return Objects.requireNonNullElse(
                Payloads.decode(JacksonCodec.DEFAULT, summary.getAttributes(), Map.class), Map.of());
    }

    /** The error code of a failed run. */
    public Optional<String> errorCode() {
        return summary.hasError() ? Optional.of(summary.getError().getCode()) : Optional.empty();
    }

    /** The error message of a failed run. */
    public Optional<String> errorMessage() {
        return summary.hasError() ? Optional.of(summary.getError().getMessage()) : Optional.empty();
    }

    @Override
    public String toString() {
        return id() + " (" + workflow() + ", " + status() + ")";
    }
}
