package orbit.sdk;

import java.time.Instant;
import java.util.Optional;

/**
 * A committed keyed signal.
 *
 * @param state kept, delivering, delivered, expired or rejected
 * @param duplicate true if an earlier request had the same deduplication id, including one whose response was lost
 * @param executionId the receiving execution, if there is one yet
 * @param expiresAt the time at which the signal expires if nothing waits for it
 */
public record KeyedSignal(String state, boolean duplicate, Optional<String> executionId, Instant expiresAt) {}
