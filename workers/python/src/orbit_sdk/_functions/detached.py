"""The body of `ctx.start`. The node cancels a child with its parent, so the worker starts the execution as a client."""

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from .. import _start
from .._context import Context
from .._errors import Failure, OrbitError
from .._gen import orbit_pb2 as pb
from .._rpc import REFUSED_CODES, RETRIED_CODES
from .names import digest

if TYPE_CHECKING:
    from .._client import Client

MAX_ID_CHARACTERS = 200
# The two executions may get their times from different nodes.
CLOCK_SKEW_MS = 250
# Only the state of the cluster causes a retry, such as a full disk. That is no reason to fail the function.
RETRY = {"max_attempts": 10_000}


def start(
    start_execution: Callable[..., object] | None, name: str, version: str, arguments: dict[str, Any], ctx: Context
) -> str:
    assert start_execution  # Only a worker runs bodies.
    # Every attempt has the same id, so the execution starts once.
    suffix = f"-{name}-{digest(ctx.idempotency_key)[:16]}"
    id: str = arguments["id"] or ctx.execution_id[: MAX_ID_CHARACTERS - len(suffix)] + suffix
    try:
        is_own = start_execution(arguments, id, version, ctx)
    except OrbitError as error:
        is_transient = error.code in RETRIED_CODES
        is_unknown = is_transient and error.code not in REFUSED_CODES
        raise Failure(error.code, error.message, retryable=is_transient, unknown=is_unknown) from None
    if not is_own:
        message = f"execution {id} exists already, so nothing was started; choose another id, or delete that execution"
        raise Failure("EXECUTION_EXISTS", message, retryable=False)
    return id


async def send(client: Client, arguments: dict[str, Any], id: str, version: str, ctx: Context) -> bool:
    """False if the id belongs to an execution that no attempt of this step has started."""
    options = _start.StartOptions(id=id, version=version, traceparent=ctx.traceparent)
    request = _start.start_request(arguments["workflow"], await client._payloads.encode(arguments["input"]), options)
    response = await _start.send(client._rpc, request, options, step_key=ctx.idempotency_key)
    return response.created or not arguments["id"] or await _may_have_started(client, id, ctx)


async def _may_have_started(client: Client, id: str, ctx: Context) -> bool:
    """True if an earlier attempt has an unknown outcome, and the execution is not older than the step."""
    if ctx.attempt == 1 and not ctx.redelivery:
        return False
    try:
        own = pb.GetUnitRequest(execution_id=ctx.execution_id, run=ctx.run, key=ctx.step_id)
        step = (await client._rpc.call("OrbitService/GetUnit", own, pb.Unit)).summary
        if not (step.outcome_unknown or ctx.redelivery):
            return False
        first_run = pb.GetExecutionRequest(execution_id=id, run=1)
        target = (await client._rpc.call("OrbitService/GetExecution", first_run, pb.ExecutionState)).summary
    except OrbitError as error:
        if error.code in RETRIED_CODES:
            raise
        return True  # The worker may lack the right to read.
    return target.created_at_ms + CLOCK_SKEW_MS >= step.started_at_ms
