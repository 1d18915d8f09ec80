package orbit.sdk;

import com.google.protobuf.Message;
import io.opentelemetry.api.OpenTelemetry;
import io.opentelemetry.api.trace.Span;
import io.opentelemetry.api.trace.SpanKind;
import io.opentelemetry.api.trace.StatusCode;
import io.opentelemetry.api.trace.Tracer;
import io.opentelemetry.api.trace.propagation.W3CTraceContextPropagator;
import io.opentelemetry.context.Scope;
import io.opentelemetry.context.propagation.TextMapGetter;
import java.util.List;
import java.util.concurrent.Callable;

/**
 * Creates a span for each attempt, in the execution's trace, and one for each request. The spans hold no payloads or
 * error messages. The application must depend on {@code io.opentelemetry:opentelemetry-api}.
 */
public final class OpenTelemetryInterceptor implements Interceptor {
    private static final TextMapGetter<Context> TASK_HEADERS = new TextMapGetter<>() {
        @Override
        @SuppressWarnings("deprecation") // It is abstract in older versions of the API.
        public Iterable<String> keys(Context ctx) {
            return List.of("traceparent");
        }

        @Override
        public String get(Context ctx, String key) {
            return key.equals("traceparent") ? ctx.traceparent().orElse(null) : null;
        }
    };

    private final Tracer tracer;

    /** Uses the tracer provider of the given instance. Propagation always uses W3C trace context. */
    public OpenTelemetryInterceptor(OpenTelemetry openTelemetry) {
        tracer = openTelemetry.getTracer("orbit-sdk");
    }

    @Override
    public Object interceptTask(Context ctx, Callable<Object> next) throws Exception {
        var root = io.opentelemetry.context.Context.root();
        Span span = tracer.spanBuilder("task " + ctx.taskName())
                .setSpanKind(SpanKind.CONSUMER)
                .setParent(W3CTraceContextPropagator.getInstance().extract(root, ctx, TASK_HEADERS))
                .setAttribute("orbit.workflow.name", ctx.workflow())
                .setAttribute("orbit.execution.id", ctx.executionId())
                .setAttribute("orbit.execution.run", ctx.run())
                .setAttribute("orbit.step.key", ctx.stepId())
                .setAttribute("orbit.task.name", ctx.taskName())
                .setAttribute("orbit.attempt", ctx.attempt())
                .startSpan();
        Scope scope = span.makeCurrent();
        try (scope) {
            return next.call();
        } catch (Throwable error) {
            Failure failure = Errors.declared(error);
            SdkFailure fallback = ctx.cancelled() ? SdkFailure.STOPPED : SdkFailure.UNHANDLED_ERROR;
            fail(span, failure == null ? fallback.name() : failure.code());
            throw error;
        } finally {
            span.end();
        }
    }

    @Override
    public Message interceptCall(Call call, Call.Sender next) throws InterruptedException {
        Span span =
                tracer.spanBuilder(call.method()).setSpanKind(SpanKind.CLIENT).startSpan();
        copyField(call.request(), "execution_id", span, "orbit.execution.id");
        copyField(call.request(), "workflow", span, "orbit.workflow.name");
        Scope scope = span.makeCurrent();
        try (scope) {
            if (!call.metadata().containsKey(Client.TRACEPARENT)) {
                W3CTraceContextPropagator.getInstance()
                        .inject(
                                io.opentelemetry.context.Context.current(),
                                call.metadata(),
                                (headers, key, value) -> headers.put(Endpoint.header(key), value));
            }
            return next.send(call);
        } catch (Throwable error) {
            fail(
                    span,
                    error instanceof OrbitException failed
                            ? failed.code()
                            : error.getClass().getName());
            throw error;
        } finally {
            span.end();
        }
    }

    private static void copyField(Message request, String name, Span span, String attribute) {
        var field = request.getDescriptorForType().findFieldByName(name);
        if (field != null && request.getField(field) instanceof String value && !value.isEmpty()) {
            span.setAttribute(attribute, value);
        }
    }

    private static void fail(Span span, String code) {
        span.setStatus(StatusCode.ERROR).setAttribute("error.type", code);
    }
}
