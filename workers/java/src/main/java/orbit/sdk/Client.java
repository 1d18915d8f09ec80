package orbit.sdk;

import io.grpc.MethodDescriptor;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.function.Supplier;
import orbit.api.v1.Orbit;
import orbit.api.v1.OrbitServiceGrpc;

/** Deploys workflows and starts executions. Thread-safe. A failed request throws {@link OrbitException}. */
public final class Client implements AutoCloseable {
    private final Failover nodes;
    private volatile Codec codec = JacksonCodec.DEFAULT;
    private volatile Duration retryFor = Duration.ofSeconds(30);
    private volatile Supplier<String> traceparent = () -> null;

    private Client(Endpoint endpoint) {
        nodes = new Failover(endpoint);
    }

    /** A client without TLS or a token. */
    public static Client at(String... addresses) {
        return at(Endpoint.of(addresses));
    }

    /** A client that connects on its first request. */
    public static Client at(Endpoint endpoint) {
        return new Client(endpoint);
    }

    /** Replaces the default codec. */
    public Client codec(Codec value) {
        codec = Objects.requireNonNull(value, "codec");
        return this;
    }

    Codec codec() {
        return codec;
    }

    /** Sets the time for which a request is retried after its first transient error. Defaults to 30 s. */
    public Client retryFor(Duration value) {
        retryFor = Objects.requireNonNull(value, "retryFor");
        return this;
    }

    /** Sets the source of W3C trace context. It is called on the requesting thread and may return null. */
    public Client traceparent(Supplier<String> value) {
        traceparent = Objects.requireNonNull(value, "traceparent");
        return this;
    }

    /** Registers the workflows of a YAML source and returns the node's warnings. */
    public List<String> deploy(String yaml) throws InterruptedException {
        var request =
                Orbit.RegisterWorkflowsRequest.newBuilder().setSource(yaml).setFormat("yaml");
        var response = call(OrbitServiceGrpc.getRegisterWorkflowsMethod(), request.build(), 0);
        return response.getWorkflowsList().stream()
                .flatMap(workflow -> workflow.getWarningsList().stream())
                .toList();
    }

    /** Starts an execution with a random id. */
    public Execution start(String workflow, Object input) throws InterruptedException {
        return start(workflow, input, new StartOptions());
    }

    /** Starts an execution. */
    public Execution start(String workflow, Object input, StartOptions options) throws InterruptedException {
        var request = options.newRequest().setWorkflow(workflow).setInput(Payloads.encode(codec, input));
        call(OrbitServiceGrpc.getStartExecutionMethod(), request.build(), 0);
        return execution(request.getExecutionId());
    }

    /** A handle for an existing execution. */
    public Execution execution(String id) {
        return new Execution(this, Objects.requireNonNull(id, "id"));
    }

    /** Closes the connections and fails pending calls. */
    @Override
    public void close() {
        nodes.close();
    }

    <Q, R> R call(MethodDescriptor<Q, R> method, Q request, long waitMs) throws InterruptedException {
        return nodes.call(method, request, waitMs, retryFor, traceparent.get());
    }
}
