"""The order-fulfilment worker with OpenTelemetry spans that join Orbit's trace.

Needs examples/order-fulfilment on PYTHONPATH. The standard OTEL_* variables configure the exporter.
"""

import argparse
import asyncio
import logging
import os
from collections.abc import Callable
from pathlib import Path
from typing import Any

from ledger import Ledger
from opentelemetry import propagate, trace
from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import BatchSpanProcessor
from orbit_worker import Failure, Handler, Task, Worker, in_turn
from worker import Shop, add_tasks

TASK_DURATION_S = 0.3

tracer = trace.get_tracer("traced_worker")


def traced(handler: Handler) -> Handler:
    """Runs a handler in a child span of the task's attempt. An exception marks the span as failed."""

    async def run(task: Task) -> Any:
        attempt = propagate.extract({"traceparent": task.traceparent or ""})
        with tracer.start_as_current_span(f"process {task.name}", attempt, trace.SpanKind.SERVER):
            return await handler(task)

    return run


class TracedWorker(Worker):
    """A worker that traces every handler."""

    def task(self, name: str, version: str = "1.0.0") -> Callable[[Handler], Handler]:
        register = super().task(name, version)
        return lambda handler: register(traced(handler))


class FlakyShop(Shop):
    """A shop that fails the first attempt of each charge, so that the trace has a retry."""

    async def do(self, task: Task, effect: Callable[[Any], Any]) -> Any:
        if task.name == "payments.charge" and task.attempt == 1:
            await asyncio.sleep(TASK_DURATION_S)
            raise Failure("BANK_UNAVAILABLE", "the bank is unavailable")
        return await super().do(task, effect)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--address", nargs="+", required=True, help="gRPC host:port of one or more nodes")
    parser.add_argument("--ledger", type=Path, required=True, help="file that records the effects of tasks")
    options = parser.parse_args()
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(levelname)s %(message)s")

    os.environ.setdefault("OTEL_SERVICE_NAME", "shop-worker")
    provider = TracerProvider()
    provider.add_span_processor(BatchSpanProcessor(OTLPSpanExporter()))
    trace.set_tracer_provider(provider)

    worker = TracedWorker(in_turn(options.address), worker_id="shop-1")
    add_tasks(worker, FlakyShop(Ledger(options.ledger), TASK_DURATION_S, stall_file=None))
    worker.main()


if __name__ == "__main__":
    main()
