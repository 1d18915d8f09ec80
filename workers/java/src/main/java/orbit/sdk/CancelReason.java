package orbit.sdk;

/** The cause of a handler's cancellation. */
public enum CancelReason {
    /** The attempt's timeout expired. */
    TIMEOUT("the task timed out"),
    /** The node cancelled the task, and does not say why. */
    REQUESTED("the task was cancelled"),
    /** The grace period ended, or a node refused the worker. */
    SHUTDOWN("the worker has stopped");

    private final String message;

    CancelReason(String message) {
        this.message = message;
    }

    String message() {
        return message;
    }
}
