package orbit.sdk;

import java.util.concurrent.CountDownLatch;

/** Interrupts a handler at most once, and never after it has returned its thread to the pool. */
final class Cancellation {
    private final CountDownLatch shutdown = new CountDownLatch(1);
    private Thread thread;
    private CancelReason reason;

    synchronized void enter() {
        thread = Thread.currentThread();
        if (reason != null) {
            thread.interrupt();
        }
    }

    synchronized void exit() {
        thread = null;
        if (reason != null) {
            Thread.interrupted();
        }
    }

    synchronized void cancel(CancelReason cause) {
        if (reason == null) {
            reason = cause;
            if (thread != null) {
                thread.interrupt();
            }
        }
    }

    /** Opens when the worker's grace period begins. */
    CountDownLatch shutdown() {
        return shutdown;
    }

    /** Null unless cancelled. */
    synchronized CancelReason reason() {
        return reason;
    }
}
