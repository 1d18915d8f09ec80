package orbit.sdk;

import io.grpc.Metadata;
import io.grpc.Status;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.ProxySelector;
import java.net.URI;
import java.util.List;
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

    private OrbitException(OrbitException original, String note) {
        super(original.getMessage() + "; " + note, original.getCause());
        code = original.code;
        fromNode = original.fromNode;
    }

    OrbitException withNote(String note) {
        return new OrbitException(this, note);
    }

    static OrbitException of(Status status, Metadata trailers, String address) {
        String code = trailers == null ? null : trailers.get(Endpoint.header("orbit-error-code"));
        String message = Objects.requireNonNullElse(status.getDescription(), "the call ended");
        message += code == null ? proxyNote(address) : "";
        message += "METHOD_NOT_ALLOWED".equals(code) ? "; the node is too old for this call, so upgrade it" : "";
        var error = new OrbitException(code == null ? status.getCode().name() : code, message, status.getCause());
        error.fromNode = code != null;
        return error;
    }

    /** For callers that cannot throw InterruptedException. Restores the thread's interrupt status. */
    static OrbitException interrupted(InterruptedException cause) {
        Thread.currentThread().interrupt();
        return new OrbitException("CANCELLED", "the request was interrupted", cause);
    }

    /** Names the proxy that gRPC selects for the address, if any. */
    private static String proxyNote(String address) {
        ProxySelector selector = ProxySelector.getDefault();
        URI uri = URI.create("https://" + address);
        List<Proxy> proxies = selector == null || uri.getHost() == null ? List.of() : selector.select(uri);
        return !proxies.isEmpty() && proxies.getFirst().address() instanceof InetSocketAddress proxy
                ? " (through the proxy " + proxy.getHostString() + ":" + proxy.getPort() + ")"
                : "";
    }

    boolean unauthenticated() {
        return fromNode && code.equals("UNAUTHENTICATED");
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
