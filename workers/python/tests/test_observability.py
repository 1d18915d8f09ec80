"""Interceptors, traces and log fields."""

import asyncio
import contextvars
import logging

import pytest
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from orbit_sdk import ExecutionFailed, Failure, Interceptor, LogFilter, OrbitError, SyncClient, Worker, testing
from orbit_sdk.otel import TracingInterceptor
from support import workflow

TENANT = contextvars.ContextVar("tenant")


class Tag(Interceptor):
    def __init__(self, name):
        self.name = name

    async def intercept_task(self, input, ctx, proceed):
        TENANT.set(self.name)
        return [*await proceed([*input, self.name]), self.name]

    async def intercept_call(self, call, proceed):
        if call.method == "orbit.api.v1.OrbitService/StartExecution":
            call.request.execution_id += self.name
        return await proceed(call)


async def test_task_interceptors_nest_and_their_variables_reach_a_thread():
    output = await testing.run(lambda input: [*input, f"tenant {TENANT.get()}"], [], interceptors=[Tag("a"), Tag("b")])
    assert output == ["a", "b", "tenant b", "b", "a"]


def test_call_interceptors_nest_and_can_change_the_request(dev):
    name, source = workflow()
    with SyncClient(dev.address, interceptors=[Tag("a"), Tag("b")]) as client:
        client.deploy(source)
        assert client.start(name, id="order-").state()["execution_id"] == "order-ab"


def test_one_trace_leads_from_the_caller_into_the_handler(dev):
    exporter, provider = InMemorySpanExporter(), TracerProvider()
    provider.add_span_processor(SimpleSpanProcessor(exporter))
    tracer, interceptors = provider.get_tracer("test"), [TracingInterceptor(provider)]
    worker = Worker(interceptors=interceptors)

    @worker.task("echo")
    def handler(_):
        tracer.start_span("bank").end()
        raise Failure("REFUSED", "private", retryable=False)

    dev.run(worker)
    name, source = workflow()
    with SyncClient(dev.address, interceptors=interceptors) as client, tracer.start_as_current_span("checkout"):
        client.deploy(source)
        with pytest.raises(ExecutionFailed):
            client.start(name, id="order-1").result()
        with pytest.raises(OrbitError):
            client.execution("missing").pause()
    spans = {span.name.rpartition("/")[2]: span for span in exporter.get_finished_spans()}
    chain = [spans[name] for name in ("checkout", "StartExecution", "task echo", "bank")]
    assert [span.parent.span_id for span in chain[1:]] == [span.context.span_id for span in chain[:-1]]
    assert spans["PauseExecution"].attributes == {"orbit.execution.id": "missing", "error.type": "NOT_FOUND"}
    assert spans["task echo"].attributes == {
        "orbit.workflow.name": name,
        "orbit.execution.id": "order-1",
        "orbit.execution.run": 1,
        "orbit.step.key": "echo",
        "orbit.task.name": "echo",
        "orbit.attempt": 1,
        "error.type": "REFUSED",
    }


async def test_log_records_carry_the_task(caplog):
    async def handler(_):
        await asyncio.gather(asyncio.to_thread(log.warning, "subtask"))

    log = logging.getLogger("shop")
    caplog.handler.addFilter(fields := LogFilter())
    try:
        await testing.run(handler, execution_id="a", step_id="ship[3]", attempt=2)
        await testing.run(lambda _: log.warning("thread", extra={"step": "own"}), execution_id="b")
        log.warning("outside")
    finally:
        caplog.handler.removeFilter(fields)
    records = [(record.execution, record.step, record.attempt) for record in caplog.records]
    assert records == [("a", "ship[3]", 2), ("b", "own", 1), ("-", "-", "-")]
