"""Starts an execution."""

import logging
import uuid
from datetime import datetime, timedelta
from typing import TypedDict

from . import _times
from ._errors import OrbitError
from ._gen import orbit_pb2 as pb
from ._rpc import RETRIED_CODES, Rpc

log = logging.getLogger("orbit_sdk")

# The start is unconfirmed while it waits, so a longer wait is a request of its own.
FIRST_WAIT_MS = 2_000
# Codes after which one of the attempts may have started the execution. gRPC gives the last two to a proxy's failure.
UNCERTAIN_CODES = RETRIED_CODES | {"UNKNOWN", "UNIMPLEMENTED"}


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


async def send(
    rpc: Rpc, request: pb.StartExecutionRequest, options: StartOptions, *, step_key: str | None = None
) -> pb.StartExecutionResponse:
    """`step_key` is the idempotency key of the step that starts the execution, whose keys then derive from it."""
    traceparent = options.get("traceparent")
    metadata = {"traceparent": traceparent} if traceparent else {}
    retry_for = None
    if step_key:
        # Only the step repeats the request, so that the node records an unknown outcome, and no slot is held meanwhile.
        metadata["orbit-start-key"], retry_for = step_key, 0
    method, waits = "OrbitService/StartExecution", request.HasField("wait_ms")
    response = await rpc.call(
        method, request, pb.StartExecutionResponse, metadata=metadata, retry_for=retry_for, with_age=waits
    )
    # A generated id cannot have run before a restore.
    if response.warning and options.get("id") is not None:
        log.warning("%s", response.warning)
    return response


async def send_with_wait(
    rpc: Rpc, request: pb.StartExecutionRequest, options: StartOptions
) -> pb.StartExecutionResponse:
    """A node refuses the whole request if the caller may not read. The start is then sent without the wait."""
    waiting = pb.StartExecutionRequest(wait_ms=FIRST_WAIT_MS)
    waiting.MergeFrom(request)  # A copy, because an interceptor may change it.
    try:
        try:
            return await send(rpc, waiting, options)
        except OrbitError as error:
            if error.code != "FORBIDDEN":
                raise
        return await send(rpc, request, options)
    except OrbitError as error:
        if error.code in UNCERTAIN_CODES:
            append_note(error, f"execution {request.execution_id} may have started")
        raise


def append_note(error: OrbitError, note: str) -> None:
    error.message = f"{error.message}; {note}"
    error.args = (error.code, error.message)
