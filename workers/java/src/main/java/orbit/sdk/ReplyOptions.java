package orbit.sdk;

import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import orbit.api.v1.Orbit;

/** Optional settings of {@link Execution#signalAndWait}. */
public final class ReplyOptions {
    String dedupId;
    long timeoutMs = Long.MAX_VALUE;
    Orbit.SignalStart start;
    Object input;

    /** A random deduplication id for each signal, and no timeout. */
    public ReplyOptions() {}

    /** Sets the deduplication id. Signals with the same id are delivered once, and get the same reply. */
    public ReplyOptions dedupId(String value) {
        dedupId = Objects.requireNonNull(value, "dedupId");
        return this;
    }

    /** Limits the time for sending and waiting. */
    public ReplyOptions timeout(Duration value) {
        timeoutMs = TimeUnit.MILLISECONDS.convert(value);
        return this;
    }

    /** Starts the execution first if it does not exist. */
    public ReplyOptions start(String workflow, Object workflowInput) {
        return start(workflow, workflowInput, new StartOptions());
    }

    /** Starts it with a version, a priority or a fairness key. The options cannot have an id or a delay. */
    public ReplyOptions start(String workflow, Object workflowInput, StartOptions options) {
        if (options.hasId()) {
            throw new IllegalArgumentException("the id comes from client.execution(id); remove it from the options");
        }
        start = options.newSignalStart(workflow).build();
        input = workflowInput;
        return this;
    }
}
