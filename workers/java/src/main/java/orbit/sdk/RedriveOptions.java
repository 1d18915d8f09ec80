package orbit.sdk;

import java.util.Objects;
import orbit.api.v1.Orbit;

/** Settings of {@link Execution#redriveWith}. Nodes up to 0.8.0 ignore all but {@link #resolve} and {@link #fail}. */
public final class RedriveOptions {
    private final Orbit.RedriveExecutionRequest.Builder request = Orbit.RedriveExecutionRequest.newBuilder();
    private Object input;
    private Object output;

    /** Runs the units again. */
    public RedriveOptions() {}

    /** Replaces the workflow's input. */
    public RedriveOptions input(Object value) {
        input = Objects.requireNonNull(value, "input");
        return this;
    }

    /** Lets the input change the compensation of work that began with the old input. */
    public RedriveOptions changeCompensations() {
        request.setChangeCompensations(true);
        return this;
    }

    /** First ends the running attempts of the units, with an unknown outcome. */
    public RedriveOptions endAttempt() {
        request.setEndAttempt(true);
        return this;
    }

    /** Makes the units succeed with this output. */
    public RedriveOptions resolve(Object value) {
        request.setAction("resolve");
        output = value;
        return this;
    }

    /** Fails the units permanently. */
    public RedriveOptions fail() {
        request.setAction("fail");
        return this;
    }

    Orbit.RedriveExecutionRequest.Builder newRequest(Codec codec) {
        var copy = request.clone();
        if (input != null) {
            copy.setInput(Payloads.encode(codec, input));
        }
        return copy.getAction().equals("resolve") ? copy.setOutput(Payloads.encode(codec, output)) : copy;
    }
}
