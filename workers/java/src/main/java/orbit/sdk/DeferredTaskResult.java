package orbit.sdk;

import java.util.Optional;
import orbit.api.v1.Orbit;

/**
 * The response to the result of a deferred task.
 *
 * @param accepted true if the result was committed, by this request or an identical one
 * @param reason "already used", "too late", or the code with which an invalid output has failed the attempt
 */
public record DeferredTaskResult(boolean accepted, Optional<String> reason) {
    static DeferredTaskResult of(Orbit.DeferredResultResponse response) {
        Optional<String> reason = response.hasReason() ? Optional.of(response.getReason()) : Optional.empty();
        return new DeferredTaskResult(response.getAccepted(), reason);
    }
}
