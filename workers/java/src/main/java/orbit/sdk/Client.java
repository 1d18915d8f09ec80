package orbit.sdk;

import com.google.protobuf.Message;
import io.grpc.CallOptions;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.stub.ClientCalls;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.stream.Stream;
import orbit.api.v1.Orbit;
import orbit.api.v1.OrbitServiceGrpc;
import orbit.api.v1.PayloadServiceGrpc;

/** Deploys workflows and starts executions. Thread-safe. A failed request throws {@link OrbitException}. */
public final class Client implements AutoCloseable {
    static final Metadata.Key<String> TRACEPARENT = Endpoint.header("traceparent");
    static final long REQUEST_TIMEOUT_MS = 15_000;
    /** The start is unconfirmed while it waits, so a longer wait is a request of its own. */
    private static final long FIRST_WAIT_MS = 2_000;

    private static final Duration FOLLOW_WAIT = Duration.ofSeconds(10);

    private final Failover nodes;
    private final List<Interceptor> interceptors = new CopyOnWriteArrayList<>();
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

    /** Adds an interceptor around each request. The first one is the outermost. */
    public Client interceptor(Interceptor value) {
        interceptors.add(Objects.requireNonNull(value, "interceptor"));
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
        var response = call(OrbitServiceGrpc.getStartExecutionMethod(), request.build(), 0);
        logWarning(response, options);
        // With a random id, only an earlier attempt of this request can have created the execution.
        return new Execution(this, response.getExecutionId(), response.getCreated() || !options.hasId());
    }

    /** A generated id cannot have run before a restore, so the node's warning does not apply to it. */
    private static void logWarning(Orbit.StartExecutionResponse response, StartOptions options) {
        if (response.hasWarning() && options.hasId()) {
            Log.warn(response.getWarning());
        }
    }

    /** Starts an execution with a random id, and waits for its output. */
    public <T> T startAndWait(String workflow, Object input, Class<T> type) throws InterruptedException {
        return startAndWait(workflow, input, type, new StartOptions());
    }

    /**
     * {@link #start} and then {@link Execution#result}, in one request if the execution is short. An interrupt does not
     * cancel the execution, so set an id to find it again.
     */
    public <T> T startAndWait(String workflow, Object input, Class<T> type, StartOptions options)
            throws InterruptedException {
        var request = options.newRequest().setWorkflow(workflow).setInput(Payloads.encode(codec, input));
        Orbit.StartExecutionResponse response;
        try {
            response = startWithWait(request);
        } catch (OrbitException e) {
            throw Failover.isPermanent(e)
                    ? e
                    : e.withNote("execution " + request.getExecutionId() + " may have started");
        }
        logWarning(response, options);
        Execution execution = execution(response.getExecutionId());
        try {
            return response.hasState() && Execution.isFinished(response.getState())
                    ? execution.output(response.getState(), type)
                    : execution.result(type);
        } catch (OrbitException e) {
            throw e.withNote("execution " + response.getExecutionId() + " has started");
        }
    }

    /** A node refuses the whole request if the caller may not read. The start is then sent without the wait. */
    private Orbit.StartExecutionResponse startWithWait(Orbit.StartExecutionRequest.Builder request)
            throws InterruptedException {
        var method = OrbitServiceGrpc.getStartExecutionMethod();
        try {
            return call(method, request.setWaitMs(FIRST_WAIT_MS).build(), FIRST_WAIT_MS);
        } catch (OrbitException e) {
            if (!e.code().equals("FORBIDDEN")) {
                throw e;
            }
            return call(method, request.clearWaitMs().build(), 0);
        }
    }

    /** Sends a signal, and atomically starts the execution first if it does not exist. */
    public Execution signalWithStart(String workflow, Object input, StartOptions options, String signal, Object payload)
            throws InterruptedException {
        return signalWithStart(
                workflow, input, options, signal, payload, UUID.randomUUID().toString());
    }

    /**
     * A signal-with-start that is delivered once per deduplication id. The options need an id and cannot have a delay.
     * Nodes up to 0.8.0 ignore the priority and the fairness key.
     */
    public Execution signalWithStart(
            String workflow, Object input, StartOptions options, String signal, Object payload, String dedupId)
            throws InterruptedException {
        var settings = options.newRequest();
        if (!options.hasId()) {
            throw new IllegalArgumentException("signal-with-start needs an id");
        }
        var start = options.newSignalStart(workflow).setInput(Payloads.encode(codec, input));
        var request = execution(settings.getExecutionId())
                .signalRequest(signal, payload, dedupId)
                .setStart(start);
        var response = call(OrbitServiceGrpc.getSignalExecutionMethod(), request.build(), 0);
        return new Execution(this, response.getExecutionId(), response.getCreated());
    }

    /** Sends a signal to the wait that has this correlation key. An early signal is kept until there is one. */
    public KeyedSignal signalByKey(String workflow, String signal, String key, Object payload)
            throws InterruptedException {
        return signalByKey(workflow, signal, key, payload, new SignalByKeyOptions());
    }

    /** Sends a keyed signal. It is delivered once, even if the client has to retry. */
    public KeyedSignal signalByKey(
            String workflow, String signal, String key, Object payload, SignalByKeyOptions options)
            throws InterruptedException {
        var request = options.newRequest()
                .setWorkflow(workflow)
                .setSignal(signal)
                .setKey(key)
                .setPayload(Payloads.encode(codec, payload));
        var sent = call(OrbitServiceGrpc.getSignalByKeyMethod(), request.build(), 0);
        Optional<String> id = sent.hasExecutionId() ? Optional.of(sent.getExecutionId()) : Optional.empty();
        return new KeyedSignal(sent.getState(), sent.getDuplicate(), id, Instant.ofEpochMilli(sent.getExpiresAtMs()));
    }

    /** Completes the task of a completion token. Repeating the call is safe. An unknown token is NOT_FOUND. */
    public DeferredTaskResult completeDeferred(String token, Object output) throws InterruptedException {
        var request =
                Orbit.CompleteDeferredRequest.newBuilder().setToken(token).setOutput(Payloads.encode(codec, output));
        return DeferredTaskResult.of(call(OrbitServiceGrpc.getCompleteDeferredMethod(), request.build(), 0));
    }

    /** Like {@link #completeDeferred}, but fails the attempt. The failure's retry delay is ignored. */
    public DeferredTaskResult failDeferred(String token, Failure failure) throws InterruptedException {
        var request = Orbit.FailDeferredRequest.newBuilder()
                .setToken(token)
                .setErrorCode(failure.code())
                .setErrorMessage(failure.getMessage())
                .setRetryable(failure.retryable())
                .setUnknown(failure.unknown());
        if (failure.details() != null) {
            request.setDetails(Payloads.encode(codec, failure.details()));
        }
        return DeferredTaskResult.of(call(OrbitServiceGrpc.getFailDeferredMethod(), request.build(), 0));
    }

    /**
     * The matching executions, newest first. The stream fetches further pages as needed. If that is interrupted, it
     * throws {@link OrbitException} with the code CANCELLED and keeps the thread's interrupt status.
     */
    public Stream<ExecutionSummary> list(ExecutionFilter filter) throws InterruptedException {
        var request = filter.listRequest().build();
        return Paging.pages(
                        listPage(request.toBuilder()),
                        page -> page.nextCursor().isEmpty()
                                ? null
                                : listPage(request.toBuilder()
                                        .setCursor(page.nextCursor().get())))
                .flatMap(page -> page.executions().stream());
    }

    /** A page of up to 1,000 executions. The cursor is null, or comes from the previous page of the same filter. */
    public ExecutionPage listPage(ExecutionFilter filter, int pageSize, String cursor) throws InterruptedException {
        if (pageSize < 1) {
            throw new IllegalArgumentException("pageSize must be positive, but is " + pageSize);
        }
        var request = filter.listRequest().setLimit(pageSize);
        return listPage(cursor == null ? request : request.setCursor(cursor));
    }

    private ExecutionPage listPage(Orbit.ListExecutionsRequest.Builder request) throws InterruptedException {
        var response = call(OrbitServiceGrpc.getListExecutionsMethod(), request.build(), 0);
        response.getWarningsList().forEach(warning -> Log.warn("filter: " + warning));
        List<String> statuses = request.getStatusesList();
        List<ExecutionSummary> executions = response.getExecutionsList().stream()
                // Nodes up to 0.7.0 ignore a list of statuses.
                .filter(summary -> statuses.isEmpty() || statuses.contains(summary.getStatus()))
                .map(ExecutionSummary::new)
                .toList();
        return new ExecutionPage(
                executions, Optional.of(response.getNextCursor()).filter(next -> !next.isEmpty()));
    }

    /** Counts the matching executions. */
    public ExecutionCount count(ExecutionFilter filter) throws InterruptedException {
        var response = call(OrbitServiceGrpc.getCountExecutionsMethod(), filter.countRequest(), 0);
        response.getWarningsList().forEach(warning -> Log.warn("filter: " + warning));
        return new ExecutionCount(response.getCount(), response.getAtLeast());
    }

    /**
     * One page of the change feed. With a cursor, it waits for a match, for up to a minute. Throws
     * {@link OrbitException} with the code CURSOR_EXPIRED if changes after the cursor are no longer kept.
     */
    public ChangePage readChanges(ChangeOptions options, Duration wait) throws InterruptedException {
        var request = options.newRequest(wait);
        return new ChangePage(call(OrbitServiceGrpc.getReadChangesMethod(), request, request.getWaitMs()));
    }

    /**
     * The pages of {@link #readChanges} without end, including empty ones, whose cursor has advanced too. The stream
     * fetches them like that of {@link #list}. Do not make it parallel.
     */
    public Stream<ChangePage> followChanges(ChangeOptions options) throws InterruptedException {
        ChangeOptions own = options.copy();
        return Paging.pages(
                readChanges(own, Duration.ZERO), page -> readChanges(own.cursor(page.cursor()), FOLLOW_WAIT));
    }

    /**
     * The generated stub, on this client's connections and with its credentials and interceptors. It throws
     * {@link OrbitException}, and has no deadline unless you set one. A write is retried only if it had no effect.
     */
    public OrbitServiceGrpc.OrbitServiceBlockingStub stub() {
        return OrbitServiceGrpc.newBlockingStub(new StubChannel(this));
    }

    /** Like {@link #stub}, for the service that reads large inputs and outputs. */
    public PayloadServiceGrpc.PayloadServiceBlockingStub payloadStub() {
        return PayloadServiceGrpc.newBlockingStub(new StubChannel(this));
    }

    /** A handle for an existing execution. */
    public Execution execution(String id) {
        return new Execution(this, Objects.requireNonNull(id, "id"), false);
    }

    /** A handle for a new or existing schedule. */
    public Schedule schedule(String id) {
        return new Schedule(this, Objects.requireNonNull(id, "id"));
    }

    /** All schedules, ordered by id. The stream fetches pages like that of {@link #list}. */
    public Stream<Orbit.Schedule> listSchedules() throws InterruptedException {
        return schedules(Orbit.ListSchedulesRequest.newBuilder());
    }

    /** The schedules of a workflow. */
    public Stream<Orbit.Schedule> listSchedules(String workflow) throws InterruptedException {
        return schedules(Orbit.ListSchedulesRequest.newBuilder().setWorkflow(workflow));
    }

    private Stream<Orbit.Schedule> schedules(Orbit.ListSchedulesRequest.Builder request) throws InterruptedException {
        var method = OrbitServiceGrpc.getListSchedulesMethod();
        Paging.NextPage<Orbit.ListSchedulesResponse> next = page -> page.hasNextCursor()
                ? call(method, request.setCursor(page.getNextCursor()).build(), 0)
                : null;
        return Paging.pages(call(method, request.build(), 0), next).flatMap(page -> page.getSchedulesList().stream());
    }

    /** Closes the connections and fails pending calls. */
    @Override
    public void close() {
        nodes.close();
    }

    /** Sends an idempotent request, which the node may hold for {@code waitMs}. */
    <Q, R> R call(MethodDescriptor<Q, R> method, Q request, long waitMs) throws InterruptedException {
        return call(method, request, new Metadata(), policy(waitMs, true));
    }

    /** Sends a request that must not take effect twice. */
    <Q, R> R callAtMostOnce(MethodDescriptor<Q, R> method, Q request) throws InterruptedException {
        return call(method, request, new Metadata(), policy(0, false));
    }

    <Q, R> R call(MethodDescriptor<Q, R> method, Q request, Metadata metadata, Failover.Policy policy)
            throws InterruptedException {
        return call(method, request, metadata, policy, ClientCalls::blockingUnaryCall);
    }

    @SuppressWarnings("unchecked") // Interceptors keep the types of the request and the response.
    <Q, R> R call(
            MethodDescriptor<Q, R> method,
            Q request,
            Metadata metadata,
            Failover.Policy policy,
            Failover.Attempt<Q, R> attempt)
            throws InterruptedException {
        String parent = traceparent.get();
        if (parent != null && !metadata.containsKey(TRACEPARENT)) {
            metadata.put(TRACEPARENT, parent);
        }
        Call.Sender chain =
                call -> (Message) nodes.call(method, (Q) call.request(), call.metadata(), policy, retryFor, attempt);
        for (int index = interceptors.size() - 1; index >= 0; index--) {
            Interceptor interceptor = interceptors.get(index);
            Call.Sender next = chain;
            chain = call -> interceptor.interceptCall(call, next);
        }
        return (R) chain.send(new Call(method.getFullMethodName(), (Message) request, metadata));
    }

    private static Failover.Policy policy(long waitMs, boolean idempotent) {
        return new Failover.Policy(
                () -> CallOptions.DEFAULT.withDeadlineAfter(REQUEST_TIMEOUT_MS + waitMs, TimeUnit.MILLISECONDS),
                idempotent);
    }
}
