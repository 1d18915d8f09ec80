package orbit.sdk;

import java.util.concurrent.ThreadLocalRandom;

/** Exponential backoff with jitter. */
final class Backoff {
    private static final long INITIAL_MS = 100;
    private static final long MAX_MS = 5_000;

    private long ceilingMs = INITIAL_MS;

    long nextMs() {
        long pauseMs = ThreadLocalRandom.current().nextLong(ceilingMs / 2, ceilingMs);
        ceilingMs = Math.min(2 * ceilingMs, MAX_MS);
        return pauseMs;
    }

    void reset() {
        ceilingMs = INITIAL_MS;
    }
}
