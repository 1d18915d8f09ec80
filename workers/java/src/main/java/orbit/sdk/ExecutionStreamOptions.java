package orbit.sdk;

import orbit.api.v1.Orbit;

/** Optional settings of {@link Execution#stream}. */
public final class ExecutionStreamOptions {
    private final Orbit.StreamExecutionRequest.Builder request = Orbit.StreamExecutionRequest.newBuilder();

    /** Whole events, from the start of the latest run. */
    public ExecutionStreamOptions() {}

    /** Begins with this event. To continue an earlier stream, pass its last run and {@code seq + 1}. */
    public ExecutionStreamOptions startAt(int run, long seq) {
        request.setRun(run).setFrom(seq);
        return this;
    }

    /** Leaves inputs, outputs and other payloads out of the events. */
    public ExecutionStreamOptions omitPayloads() {
        request.setOmitPayloads(true);
        return this;
    }

    Orbit.StreamExecutionRequest.Builder newRequest() {
        return request.clone();
    }
}
