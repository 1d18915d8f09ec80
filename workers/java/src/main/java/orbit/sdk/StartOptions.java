package orbit.sdk;

import java.time.Duration;
import java.time.Instant;
import java.util.UUID;
import orbit.api.v1.Orbit;

/** Optional settings of {@link Client#start}. */
public final class StartOptions {
    private final Orbit.StartExecutionRequest.Builder request = Orbit.StartExecutionRequest.newBuilder();

    /** A random id, the latest version and priority 3. */
    public StartOptions() {}

    /** Sets the execution id. Starting again with the same id and input returns the same execution. */
    public StartOptions id(String value) {
        request.setExecutionId(value);
        return this;
    }

    /** Sets the workflow version. */
    public StartOptions version(String value) {
        request.setVersion(value);
        return this;
    }

    /** Sets the priority, from 1 (highest) to 5. */
    public StartOptions priority(int value) {
        if (value < 1 || value > 5) {
            throw new IllegalArgumentException("priority must be from 1 to 5, but is " + value);
        }
        request.setPriority(value);
        return this;
    }

    /** Sets the key across which tasks of one priority are dispatched round-robin. */
    public StartOptions fairnessKey(String value) {
        request.setFairnessKey(value);
        return this;
    }

    /** Delays the first step until this time. The execution exists at once. Nodes up to 0.7.0 ignore the delay. */
    public StartOptions startAt(Instant value) {
        request.setStartAtMs(Math.max(0, value.toEpochMilli()));
        return this;
    }

    /** Like {@link #startAt}, with a delay from the node's current time. */
    public StartOptions startAfter(Duration value) {
        request.setStartAfterMs(Math.max(0, value.toMillis()));
        return this;
    }

    Orbit.SignalStart.Builder newSignalStart(String workflow) {
        if (request.hasStartAtMs() || request.hasStartAfterMs()) {
            throw new IllegalArgumentException("signal-with-start cannot be delayed");
        }
        var start = Orbit.SignalStart.newBuilder().setWorkflow(workflow);
        if (request.hasVersion()) {
            start.setVersion(request.getVersion());
        }
        if (request.hasPriority()) {
            start.setPriority(request.getPriority());
        }
        if (request.hasFairnessKey()) {
            start.setFairnessKey(request.getFairnessKey());
        }
        return start;
    }

    boolean hasId() {
        return request.hasExecutionId();
    }

    Orbit.StartExecutionRequest.Builder newRequest() {
        var copy = request.clone();
        return copy.hasExecutionId()
                ? copy
                : copy.setExecutionId(UUID.randomUUID().toString());
    }
}
