package orbit.sdk;

import com.google.protobuf.ByteString;
import io.grpc.Deadline;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import orbit.api.v1.Orbit;
import orbit.api.v1.OrbitServiceGrpc;
import orbit.api.v1.PayloadServiceGrpc;

/** A handle for one execution. Interrupting a call does not cancel the execution. */
public final class Execution {
    static final long LONG_POLL_MS = 20_000;
    static final long POLL_PAUSE_MS = 100;
    private static final Set<String> UNFINISHED = Set.of("RUNNING", "PAUSED", "CONTINUED");

    private final Client client;
    private final String id;
    private final boolean created;

    Execution(Client client, String id, boolean created) {
        this.client = client;
        this.id = id;
        this.created = created;
    }

    /** The execution id. */
    public String id() {
        return id;
    }

    /** True if the call that returned this handle started the execution. */
    public boolean created() {
        return created;
    }

    /** Sends a signal with a random deduplication id, so the client's retries deliver it once. */
    public void signal(String name, Object payload) throws InterruptedException {
        signal(name, payload, UUID.randomUUID().toString());
    }

    /** Sends a signal, which is delivered once per deduplication id. */
    public void signal(String name, Object payload, String dedupId) throws InterruptedException {
        client.call(
                OrbitServiceGrpc.getSignalExecutionMethod(),
                signalRequest(name, payload, dedupId).build(),
                0);
    }

    /** Sends a signal and returns its reply. Throws {@link SignalUnansweredException} if no reply can follow. */
    public <T> T signalAndWait(String name, Object payload, Class<T> type) throws InterruptedException {
        return signalAndWait(name, payload, type, new ReplyOptions());
    }

    /** Sends a signal and returns its reply. Throws {@link ReplyTimeoutException} after the options' timeout. */
    public <T> T signalAndWait(String name, Object payload, Class<T> type, ReplyOptions options)
            throws InterruptedException {
        String dedupId = options.dedupId == null ? UUID.randomUUID().toString() : options.dedupId;
        var request = signalRequest(name, payload, dedupId);
        if (options.start != null) {
            request.setStart(options.start.toBuilder().setInput(Payloads.encode(client.codec(), options.input)));
        }
        var deadline = Deadline.after(options.timeoutMs, TimeUnit.MILLISECONDS);
        return Payloads.decode(client.codec(), new ReplyCall(client, request.build(), deadline).run(), type);
    }

    Orbit.SignalExecutionRequest.Builder signalRequest(String name, Object payload, String dedupId) {
        return Orbit.SignalExecutionRequest.newBuilder()
                .setExecutionId(id)
                .setSignal(name)
                .setPayload(Payloads.encode(client.codec(), payload))
                .setDedupId(dedupId);
    }

    /** Evaluates a query. */
    public <T> T query(String name, Class<T> type) throws InterruptedException {
        return query(name, type, Duration.ZERO);
    }

    /** Evaluates a query, waiting up to the given time (at most five minutes) for a non-null value. */
    public <T> T query(String name, Class<T> type, Duration wait) throws InterruptedException {
        var request = Orbit.QueryExecutionRequest.newBuilder()
                .setExecutionId(id)
                .setQuery(name)
                .setWaitMs(Math.max(0, wait.toMillis()));
        var response = client.call(OrbitServiceGrpc.getQueryExecutionMethod(), request.build(), request.getWaitMs());
        if (response.getOmittedCount() > 0) {
            throw new OrbitException("PAYLOAD_TOO_LARGE", "query " + name + " must return less data", null);
        }
        return Payloads.decode(client.codec(), response.getValue(), type);
    }

    /** Requests cancellation, which runs the compensations. */
    public void cancel(String reason) throws InterruptedException {
        var request =
                Orbit.CancelExecutionRequest.newBuilder().setExecutionId(id).setReason(reason);
        client.call(OrbitServiceGrpc.getCancelExecutionMethod(), request.build(), 0);
    }

    /** Stops the workflow from advancing. Signals and task results are still recorded. */
    public void pause() throws InterruptedException {
        var request = Orbit.PauseExecutionRequest.newBuilder().setExecutionId(id);
        client.call(OrbitServiceGrpc.getPauseExecutionMethod(), request.build(), 0);
    }

    /** Continues a paused execution. */
    public void resume() throws InterruptedException {
        var request = Orbit.ResumeExecutionRequest.newBuilder().setExecutionId(id);
        client.call(OrbitServiceGrpc.getResumeExecutionMethod(), request.build(), 0);
    }

    /**
     * Runs failed or suspended units again: those with the given keys, or else all. A redrive is not idempotent, so an
     * unknown outcome throws {@link OrbitException}; check the state before repeating it.
     */
    public void redrive(String... steps) throws InterruptedException {
        redriveWith(new RedriveOptions(), steps);
    }

    /** Like {@link #redrive}, but makes the units succeed with the given output. */
    public void resolveSteps(Object output, String... steps) throws InterruptedException {
        redriveWith(new RedriveOptions().resolve(output), steps);
    }

    /** Like {@link #redrive}, but fails suspended units permanently. */
    public void failSteps(String... steps) throws InterruptedException {
        redriveWith(new RedriveOptions().fail(), steps);
    }

    /** Like {@link #redrive}, but can first correct the input or end attempts. */
    public void redriveWith(RedriveOptions options, String... steps) throws InterruptedException {
        var request = options.newRequest(client.codec()).setExecutionId(id).addAllSteps(List.of(steps));
        var response = client.callAtMostOnce(OrbitServiceGrpc.getRedriveExecutionMethod(), request.build());
        Map<?, ?> state = Payloads.decode(JacksonCodec.DEFAULT, response.getState(), Map.class);
        if (state != null && state.get("warnings") instanceof List<?> warnings) {
            warnings.forEach(warning -> Log.warn("redrive of " + id + ": " + warning));
        }
    }

    /** Deletes a finished execution. An unknown outcome is not retried, because the id may be in use again. */
    public void delete() throws InterruptedException {
        var request = Orbit.DeleteExecutionRequest.newBuilder().setExecutionId(id);
        client.callAtMostOnce(OrbitServiceGrpc.getDeleteExecutionMethod(), request.build());
    }

    /** The events of the latest run, with the fields of the HTTP API. It is paged like {@link Client#list}. */
    public Stream<Map<?, ?>> history() throws InterruptedException {
        return history(Orbit.GetHistoryRequest.newBuilder());
    }

    /** The events of a run, from the given sequence number on. Both numbers start at 1. */
    public Stream<Map<?, ?>> history(int run, long from) throws InterruptedException {
        return history(Orbit.GetHistoryRequest.newBuilder().setRun(run).setFrom(from));
    }

    private Stream<Map<?, ?>> history(Orbit.GetHistoryRequest.Builder request) throws InterruptedException {
        var method = OrbitServiceGrpc.getGetHistoryMethod();
        var first = client.call(method, request.setExecutionId(id).build(), 0);
        request.setRun(first.getRun());
        return Paging.pages(
                        first,
                        page -> page.hasNext()
                                ? client.call(
                                        method, request.setFrom(page.getNext()).build(), 0)
                                : null)
                .flatMap(page -> page.getEventsList().stream())
                .map(event -> Payloads.decode(JacksonCodec.DEFAULT, event, Map.class));
    }

    /** Follows the execution from the start of its latest run. */
    public Stream<ExecutionUpdate> stream() {
        return stream(new ExecutionStreamOptions());
    }

    /**
     * Events and heartbeat details until the execution ends. After a broken connection the stream resumes on any node,
     * and no event is lost or repeated. Close it, from any thread, to end it early. An interrupt is handled as in
     * {@link Client#list}.
     */
    public Stream<ExecutionUpdate> stream(ExecutionStreamOptions options) {
        return UpdateReader.stream(client, options.newRequest().setExecutionId(id), UpdateReader.SILENCE_MS);
    }

    /** The state of the latest run, with the fields of the HTTP API. */
    public Map<?, ?> state() throws InterruptedException {
        var request = Orbit.GetExecutionRequest.newBuilder().setExecutionId(id);
        return parse(client.call(OrbitServiceGrpc.getGetExecutionMethod(), request.build(), 0));
    }

    /** Waits for the output of the last run. Throws {@link ExecutionFailedException} if it does not complete. */
    public <T> T result(Class<T> type) throws InterruptedException {
        return output(awaitEnd(), type);
    }

    static boolean isFinished(Orbit.ExecutionState state) {
        return !UNFINISHED.contains(state.getSummary().getStatus());
    }

    <T> T output(Orbit.ExecutionState end, Class<T> type) throws InterruptedException {
        Map<?, ?> state = parse(end);
        if (!end.getSummary().getStatus().equals("COMPLETED")) {
            throw new ExecutionFailedException(id, end.getSummary().getStatus(), (Map<?, ?>) state.get("error"));
        }
        ByteString output = state.get("omitted") instanceof List<?> omitted && omitted.contains("output")
                ? fetchOutput(end.getSummary().getRun())
                : Payloads.encode(JacksonCodec.DEFAULT, state.get("output"));
        return Payloads.decode(client.codec(), output, type);
    }

    private Orbit.ExecutionState awaitEnd() throws InterruptedException {
        var request = Orbit.WaitExecutionRequest.newBuilder().setExecutionId(id).setTimeoutMs(LONG_POLL_MS);
        while (true) {
            var state = client.call(OrbitServiceGrpc.getWaitExecutionMethod(), request.build(), LONG_POLL_MS);
            if (isFinished(state)) {
                return state;
            }
            // A node that is shutting down responds immediately.
            Thread.sleep(POLL_PAUSE_MS);
        }
    }

    private ByteString fetchOutput(int run) throws InterruptedException {
        var request = Orbit.GetPayloadRequest.newBuilder().setExecutionId(id).setRun(run);
        try {
            return client.call(PayloadServiceGrpc.getGetOutputMethod(), request.build(), 0)
                    .getPayload();
        } catch (OrbitException e) {
            String advice = "this node is too old to send the output over gRPC; use GET /v1/executions/%s/output";
            throw e.code().equals("METHOD_NOT_ALLOWED")
                    ? new OrbitException("PAYLOAD_TOO_LARGE", advice.formatted(id), null)
                    : e;
        }
    }

    private static Map<?, ?> parse(Orbit.ExecutionState state) {
        return Payloads.decode(JacksonCodec.DEFAULT, state.getState(), Map.class);
    }
}
