"""Runs a task handler without a node."""

import asyncio
import threading
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from typing import Any

from . import _json
from ._context import Context
from ._errors import Failure
from ._handler import Handler


async def run(
    function: Callable[..., Any],
    input: Any = None,
    *,
    heartbeats: list[Any] | None = None,
    timeout: float | None = None,
    **fields: Any,
) -> Any:
    """Returns the handler's output, or raises the `Failure` that a worker would report.

    The input passes through JSON, and the output must be serialisable. Heartbeat details are appended to `heartbeats`.
    The handler is cancelled after `timeout` seconds. `fields` set attributes of the `Context`, such as `attempt`.
    """
    cancel = threading.Event()
    recorded = [] if heartbeats is None else heartbeats
    defaults: dict[str, Any] = {
        "task": "test",
        "version": "1.0.0",
        "workflow": "test",
        "workflow_version": "1.0.0",
        "execution_id": "test",
        "run": 1,
        "step_id": "test",
        "idempotency_key": "test",
        "attempt": 1,
        "redelivery": False,
        "deadline": None if timeout is None else datetime.now(UTC) + timedelta(seconds=timeout),
        "last_details": None,
        "traceparent": None,
    }
    context = Context(
        **(defaults | fields), _cancel=cancel, _heartbeat=lambda details: recorded.append(_json.parse(details or b""))
    )
    handler, payload = Handler(function), _json.encode(input)
    job = asyncio.create_task(
        handler.call_async(payload, context) if handler.is_async else asyncio.to_thread(handler.call, payload, context)
    )
    try:
        await asyncio.wait([job], timeout=timeout)
    finally:
        if not job.done():
            cancel.set()
            if handler.is_async:
                job.cancel()
    if isinstance(outcome := await job, Failure):
        raise outcome
    return outcome.value
