package orbit.sdk;

/** Interrupts a handler at most once, and never after it has returned its thread to the pool. */
final class Cancellation {
    private Thread thread;
    private String reason;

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

    synchronized void cancel(String cause) {
        if (reason == null) {
            reason = cause;
            if (thread != null) {
                thread.interrupt();
            }
        }
    }

    /** Null unless cancelled. */
    synchronized String reason() {
        return reason;
    }
}
