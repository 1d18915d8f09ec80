package orbit.sdk;

import java.util.Optional;

/** The work that could reply to a signal has ended. */
public final class SignalUnansweredException extends RuntimeException {
    private static final long serialVersionUID = 1;

    private final String errorCode;

    SignalUnansweredException(String reason, String errorCode) {
        super(reason);
        this.errorCode = errorCode;
    }

    /** The code of that work's failure, if it failed. */
    public Optional<String> errorCode() {
        return Optional.of(errorCode).filter(code -> !code.isEmpty());
    }
}
