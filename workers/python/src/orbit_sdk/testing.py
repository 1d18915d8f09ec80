"""Runs a task handler or a durable function without a node, or whole workflows on a throwaway node."""

import asyncio
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import Any

from . import _json
from ._blobs.transfer import Blobs, Payloads
from ._context import Cancellation, CancelReason, Context, Deferral, fixed_token
from ._dev_node import DevNode
from ._errors import Failure
from ._failures import retry_after_ms
from ._functions.cases import run_case
from ._handler import Handler, Options
from ._interceptor import Interceptor

__all__ = ["Deferred", "DevNode", "retry_after_ms", "run", "run_case"]


@dataclass(frozen=True)
class Deferred:
    """The result of `run` for a handler that has deferred its task."""

    token: str


async def run(
    function: Callable[..., Any],
    input: Any = None,
    *,
    heartbeats: list[Any] | None = None,
    timeout: float | None = None,
    cancel_reason: CancelReason = CancelReason.TIMEOUT,
    shutting_down: bool = False,
    interceptors: Sequence[Interceptor] = (),
    completion_token: str = "test",
    blobs: Blobs | None = None,
    **fields: Any,
) -> Any:
    """Returns the handler's output, or raises the `Failure` that a worker would report.

    The input passes through JSON, and the output must be serialisable. Heartbeat details are appended to `heartbeats`.
    The handler is cancelled after `timeout` seconds, with `cancel_reason`. `shutting_down` and `fields` set attributes
    of the `Context`, such as `attempt`. A deferred task returns `Deferred(completion_token)`.
    """
    cancel = Cancellation()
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
        **(defaults | fields),
        _cancel=cancel,
        _shutting_down=lambda: shutting_down or cancel.reason is CancelReason.SHUTDOWN,
        _heartbeat=lambda details: recorded.append(_json.parse(details or b"")),
        _deferral=Deferral(partial(fixed_token, completion_token)),
    )
    handler = Handler(function, Options(interceptors, blobs=blobs))
    payload = await Payloads(blobs).encode(input) or b"null"
    submit = partial(asyncio.get_running_loop().run_in_executor, None)
    job = asyncio.create_task(handler.call_async(payload, context, submit))
    try:
        await asyncio.wait([job], timeout=timeout)
    finally:
        if not job.done():
            cancel.request(cancel_reason)
            job.cancel()
    if isinstance(outcome := await job, Failure):
        raise outcome
    return Deferred(completion_token) if outcome.deferred else outcome.value
