package orbit.sdk;

import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import java.util.regex.Pattern;

/** Routes the calls of a blocking stub through a client. They run on the caller's thread and in its trace context. */
final class StubChannel extends Channel {
    private static final Pattern READ_ONLY = Pattern.compile("/(Get|List|Count|Read|Query|Wait|Check|Preview)");

    private final Client client;

    StubChannel(Client client) {
        this.client = client;
    }

    @Override
    public String authority() {
        return "orbit";
    }

    @Override
    public <Q, R> ClientCall<Q, R> newCall(MethodDescriptor<Q, R> method, CallOptions options) {
        if (method.getType() != MethodDescriptor.MethodType.UNARY) {
            throw new UnsupportedOperationException("the stub cannot stream; use Execution.stream");
        }
        var policy = new Failover.Policy(
                () -> options, READ_ONLY.matcher(method.getFullMethodName()).find());
        return new ClientCall<>() {
            private Listener<R> listener;
            private Metadata metadata;
            private Q request;

            @Override
            public void start(Listener<R> responses, Metadata headers) {
                listener = responses;
                metadata = headers;
            }

            @Override
            public void sendMessage(Q message) {
                request = message;
            }

            @Override
            public void halfClose() {
                try {
                    listener.onMessage(client.call(method, request, metadata, policy));
                } catch (InterruptedException e) {
                    throw OrbitException.interrupted(e);
                }
                listener.onClose(Status.OK, new Metadata());
            }

            @Override
            public void request(int messages) {}

            @Override
            public void cancel(String message, Throwable cause) {}
        };
    }
}
