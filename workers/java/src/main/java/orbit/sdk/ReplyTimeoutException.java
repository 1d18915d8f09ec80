package orbit.sdk;

/** No reply came in time. The signal may still take effect, so repeat the call only with {@link #dedupId}. */
public final class ReplyTimeoutException extends RuntimeException {
    private static final long serialVersionUID = 1;

    private final String dedupId;

    ReplyTimeoutException(String dedupId, Throwable cause) {
        super("the signal has no reply yet; repeat the call with the dedupId " + dedupId, cause);
        this.dedupId = dedupId;
    }

    /** The deduplication id of the signal. */
    public String dedupId() {
        return dedupId;
    }
}
