package orbit.sdk;

import io.grpc.Metadata;
import io.grpc.Status;
import java.util.Objects;

/** A failed request. */
public final class OrbitException extends RuntimeException {
    private static final long serialVersionUID = 1;

    private final String code;
    private boolean fromNode;

    OrbitException(String code, String message, Throwable cause) {
        super(code + ": " + message + (cause == null ? "" : ": " + cause), cause);
        this.code = code;
    }

    static OrbitException of(Status status, Metadata trailers) {
        String code = trailers == null ? null : trailers.get(Endpoint.header("orbit-error-code"));
        String message = Objects.requireNonNullElse(status.getDescription(), "the call ended");
        var error = new OrbitException(code == null ? status.getCode().name() : code, message, status.getCause());
        error.fromNode = code != null;
        return error;
    }

    /** False for a network or proxy failure. */
    boolean fromNode() {
        return fromNode;
    }

    /** Orbit's error code, or else the name of the gRPC status. */
    public String code() {
        return code;
    }
}
