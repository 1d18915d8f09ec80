// OpenTelemetry spans for handlers and client calls. Needs the optional peer dependency @opentelemetry/api.
import { context, isSpanContextValid, ROOT_CONTEXT, SpanKind, SpanStatusCode, trace } from "@opentelemetry/api";
import type { Context as TraceContext, Span, TracerProvider } from "@opentelemetry/api";
import { OrbitError, typeOf } from "./errors.js";
import type { Interceptor } from "./interceptor.js";
import { report } from "./task.js";
import { version } from "./version.js";

/**
 * Puts each attempt into its execution's trace, and sends the current trace context with each request.
 * Spans carry error codes, but no payloads or messages. The provider defaults to the global one.
 *
 * @example
 * new Worker(addresses, { interceptors: [tracingInterceptor()] });
 */
export function tracingInterceptor(provider: TracerProvider = trace.getTracerProvider()): Interceptor {
  const tracer = provider.getTracer("orbit-sdk", version);
  return {
    task(input, ctx, next) {
      const attributes = {
        "orbit.workflow.name": ctx.workflow,
        "orbit.execution.id": ctx.executionId,
        "orbit.execution.run": ctx.run,
        "orbit.step.key": ctx.stepId,
        "orbit.task.name": ctx.task,
        "orbit.attempt": ctx.attempt,
      };
      const span = tracer.startSpan(
        `task ${ctx.task ?? ctx.stepId}`,
        { kind: SpanKind.CONSUMER, attributes },
        parse(ctx.traceparent),
      );
      const codeOf = (error: unknown): string => report(error, ctx.signal, { stackTraces: false }).errorCode;
      return inSpan(span, () => next(input), codeOf);
    },
    call(call, next) {
      const { executionId, workflow } = call.request as { executionId?: string; workflow?: string };
      const attributes = {
        ...(executionId && { "orbit.execution.id": executionId }),
        ...(workflow && { "orbit.workflow.name": workflow }),
      };
      const span = tracer.startSpan(call.method, { kind: SpanKind.CLIENT, attributes });
      const codeOf = (error: unknown): string => (error instanceof OrbitError ? error.code : typeOf(error));
      return inSpan(span, () => next({ ...call, metadata: { ...headers(span), ...call.metadata } }), codeOf);
    },
  };
}

async function inSpan<T>(span: Span, work: () => Promise<T>, codeOf: (error: unknown) => string): Promise<T> {
  try {
    return await context.with(trace.setSpan(context.active(), span), work);
  } catch (error) {
    span.setStatus({ code: SpanStatusCode.ERROR }).setAttribute("error.type", codeOf(error));
    throw error;
  } finally {
    span.end();
  }
}

// Orbit uses W3C trace context, whichever propagator the application has configured.
function parse(traceparent = ""): TraceContext {
  const [, traceId, spanId, flags] = /^[\da-f]{2}-([\da-f]{32})-([\da-f]{16})-([\da-f]{2})/.exec(traceparent) ?? [];
  if (!traceId || !spanId || !flags) return ROOT_CONTEXT;
  return trace.setSpanContext(ROOT_CONTEXT, { traceId, spanId, traceFlags: parseInt(flags, 16), isRemote: true });
}

function headers(span: Span): Record<string, string> {
  if (!isSpanContextValid(span.spanContext())) return {};
  const { traceId, spanId, traceFlags } = span.spanContext();
  return { traceparent: `00-${traceId}-${spanId}-${traceFlags.toString(16).padStart(2, "0")}` };
}
