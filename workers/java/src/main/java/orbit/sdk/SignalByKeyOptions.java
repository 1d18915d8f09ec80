package orbit.sdk;

import java.time.Duration;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import orbit.api.v1.Orbit;

/** Optional settings of {@link Client#signalByKey}. */
public final class SignalByKeyOptions {
    private final Orbit.SignalByKeyRequest.Builder request = Orbit.SignalByKeyRequest.newBuilder();

    /** A random deduplication id for each signal, which is kept for 7 days. */
    public SignalByKeyOptions() {}

    /** Sets the deduplication id. Signals with the same id, key and name are delivered once. */
    public SignalByKeyOptions dedupId(String value) {
        request.setDedupId(value);
        return this;
    }

    /** Sets the time for which the signal is kept if nothing waits for it. */
    public SignalByKeyOptions ttl(Duration value) {
        request.setTtlMs(Math.max(0, TimeUnit.MILLISECONDS.convert(value)));
        return this;
    }

    Orbit.SignalByKeyRequest.Builder newRequest() {
        var copy = request.clone();
        return copy.hasDedupId() ? copy : copy.setDedupId(UUID.randomUUID().toString());
    }
}
