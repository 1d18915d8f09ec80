package orbit.sdk;

import com.google.protobuf.Message;
import io.grpc.Metadata;

/**
 * A client request, as an {@link Interceptor} sees it.
 *
 * @param method the full name, such as {@code orbit.api.v1.OrbitService/StartExecution}
 * @param request a message from {@code orbit.api.v1.Orbit}
 * @param metadata the headers, which an interceptor may modify; the token is added later
 */
public record Call(String method, Message request, Metadata metadata) {
    /** The remaining interceptors, followed by the request itself. */
    @FunctionalInterface
    public interface Sender {
        /** Returns the response, or throws {@link OrbitException}. */
        Message send(Call call) throws InterruptedException;
    }

    /** A copy with another request of the same type. */
    public Call withRequest(Message value) {
        return new Call(method, value, metadata);
    }
}
