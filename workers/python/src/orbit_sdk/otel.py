"""OpenTelemetry spans for handlers and client calls. Needs the extra `orbit-sdk[opentelemetry]`."""

from collections.abc import Awaitable, Callable
from typing import Any

from opentelemetry import context, trace
from opentelemetry.trace.propagation.tracecontext import TraceContextTextMapPropagator

from . import __version__, _failures
from ._context import Context
from ._errors import OrbitError
from ._interceptor import Call, Interceptor

# Orbit speaks W3C trace context, whichever propagator the application has configured.
_PROPAGATOR = TraceContextTextMapPropagator()


class TracingInterceptor(Interceptor):
    """Puts each attempt into its execution's trace, and sends the current trace context with each request.

    Spans carry error codes, but no payloads or messages. `tracer_provider` defaults to the global one.
    """

    def __init__(self, tracer_provider: trace.TracerProvider | None = None) -> None:
        self._tracer = trace.get_tracer("orbit-sdk", __version__, tracer_provider)

    async def intercept_task(self, input: Any, ctx: Context, proceed: Callable[[Any], Awaitable[Any]]) -> Any:
        parent = _PROPAGATOR.extract({"traceparent": ctx.traceparent or ""})
        attributes: dict[str, str | int] = {
            "orbit.workflow.name": ctx.workflow,
            "orbit.execution.id": ctx.execution_id,
            "orbit.execution.run": ctx.run,
            "orbit.step.key": ctx.step_id,
            "orbit.task.name": ctx.task,
            "orbit.attempt": ctx.attempt,
        }
        span = self._tracer.start_span(f"task {ctx.task}", parent, trace.SpanKind.CONSUMER, attributes)
        return await _within(span, lambda: proceed(input), _task_code)

    async def intercept_call(self, call: Call, proceed: Callable[[Call], Awaitable[Any]]) -> Any:
        attributes = {}
        for attribute, field in (("orbit.execution.id", "execution_id"), ("orbit.workflow.name", "workflow")):
            if value := getattr(call.request, field, ""):
                attributes[attribute] = value
        span = self._tracer.start_span(call.method, None, trace.SpanKind.CLIENT, attributes)
        if "traceparent" not in call.metadata:
            _PROPAGATOR.inject(call.metadata, trace.set_span_in_context(span))
        return await _within(span, lambda: proceed(call), _call_code)


async def _within(span: trace.Span, work: Callable[[], Awaitable[Any]], code: Callable[[BaseException], str]) -> Any:
    # trace.use_span would record messages, and cannot pass on an exception that is a frozen dataclass.
    token = context.attach(trace.set_span_in_context(span))
    try:
        return await work()
    except BaseException as error:
        span.set_status(trace.StatusCode.ERROR)
        span.set_attribute("error.type", code(error))
        raise
    finally:
        context.detach(token)
        span.end()


def _task_code(error: BaseException) -> str:
    failure = _failures.declared(error)
    return "UNHANDLED_ERROR" if failure is None else str(failure.code)


def _call_code(error: BaseException) -> str:
    return error.code if isinstance(error, OrbitError) else type(error).__name__
