package orbit.sdk;

import java.util.Map;

/** An execution that failed, timed out or was cancelled. */
public final class ExecutionFailedException extends RuntimeException {
    private static final long serialVersionUID = 1;

    private final String status;
    private final String code;
    private final transient Object details;

    ExecutionFailedException(String id, String status, Map<?, ?> error) {
        super("execution " + id + " ended as " + status
                + (error == null ? "" : ": " + error.get("code") + ": " + error.get("message")));
        this.status = status;
        this.code = error == null ? status : (String) error.get("code");
        this.details = error == null ? null : error.get("details");
    }

    /** FAILED, TIMED_OUT or CANCELLED. */
    public String status() {
        return status;
    }

    /** The execution's error code, or its status if it has no error. */
    public String code() {
        return code;
    }

    /** The error's details as maps, lists and scalars, or null. */
    public Object details() {
        return details;
    }
}
