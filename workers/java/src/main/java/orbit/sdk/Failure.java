package orbit.sdk;

import java.time.Duration;
import java.util.Objects;

/** Thrown by a handler to fail the attempt with a code that the workflow can branch on. */
public final class Failure extends RuntimeException {
    private static final long serialVersionUID = 1;

    private final String code;
    private boolean retryable = true;
    private boolean unknown;
    private transient Object details;
    private Duration retryAfter;

    /** A retryable failure that had no side effect. The code should match {@code [A-Z][A-Z0-9_]*}. */
    public Failure(String code, String message) {
        super(message == null ? code : message);
        this.code = Objects.requireNonNull(code, "code");
    }

    /** The error code. */
    public String code() {
        return code;
    }

    /** Sets whether another attempt might succeed. */
    public Failure retryable(boolean value) {
        retryable = value;
        return this;
    }

    /** True if another attempt might succeed. */
    public boolean retryable() {
        return retryable;
    }

    /** Sets whether the side effect may have happened, in which case the step is compensated. */
    public Failure unknown(boolean value) {
        unknown = value;
        return this;
    }

    /** True if the side effect may have happened. */
    public boolean unknown() {
        return unknown;
    }

    /** Sets the minimum delay before the next attempt, or null for none. Orbit caps it at one hour. */
    public Failure retryAfter(Duration value) {
        retryAfter = value;
        return this;
    }

    /** The minimum delay before the next attempt, or null. */
    public Duration retryAfter() {
        return retryAfter;
    }

    /** Attaches any value that the codec can serialise. */
    public Failure details(Object value) {
        details = value;
        return this;
    }

    /** The attached value, or null. */
    public Object details() {
        return details;
    }
}
