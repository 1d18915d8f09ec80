"""Starts an execution."""

import uuid
from datetime import datetime, timedelta
from typing import TypedDict

from . import _times
from ._errors import OrbitError
from ._gen import orbit_pb2 as pb
from ._rpc import Rpc

# The start is unconfirmed while it waits, so a longer wait is a request of its own.
FIRST_WAIT_MS = 2_000


class StartOptions(TypedDict, total=False):
    id: str | None
    version: str | None
    priority: int | None
    fairness_key: str | None
    traceparent: str | None
    start_at: datetime | None
    start_after: timedelta | float | None


def start_request(workflow: str, input: bytes | None, options: StartOptions) -> pb.StartExecutionRequest:
    if unknown := options.keys() - StartOptions.__optional_keys__:
        raise TypeError(f"unexpected keyword argument {min(unknown)!r}")
    id, start_at, start_after = options.get("id"), options.get("start_at"), options.get("start_after")
    return pb.StartExecutionRequest(
        workflow=workflow,
        version=options.get("version"),
        input=input,
        execution_id=str(uuid.uuid4()) if id is None else id,
        priority=options.get("priority"),
        fairness_key=options.get("fairness_key"),
        start_at_ms=None if start_at is None else _times.unix_ms("start_at", start_at),
        start_after_ms=None if start_after is None else _times.start_delay_ms(start_after),
    )


async def send(rpc: Rpc, request: pb.StartExecutionRequest, traceparent: str | None) -> pb.StartExecutionResponse:
    metadata = {"traceparent": traceparent} if traceparent else {}
    return await rpc.call("OrbitService/StartExecution", request, pb.StartExecutionResponse, metadata=metadata)


async def send_with_wait(
    rpc: Rpc, request: pb.StartExecutionRequest, traceparent: str | None
) -> pb.StartExecutionResponse:
    """A node refuses the whole request if the caller may not read. The start is then sent without the wait."""
    waiting = pb.StartExecutionRequest(wait_ms=FIRST_WAIT_MS)
    waiting.MergeFrom(request)  # A copy, because an interceptor may change it.
    try:
        return await send(rpc, waiting, traceparent)
    except OrbitError as error:
        if error.code != "FORBIDDEN":
            raise
    return await send(rpc, request, traceparent)
