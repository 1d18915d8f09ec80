package orbit.sdk;

import java.time.Duration;

/** Receives a worker's measurements. The methods run on the session thread and must not block. */
public interface Metrics {
    /** A task started or ended. */
    default void slots(int busy, int total) {}

    /** A handler ended. The error code is null after a success. */
    default void taskFinished(String task, Duration duration, String errorCode) {}

    /** A node accepted the worker. */
    default void connected(String address, boolean reconnect) {}
}
