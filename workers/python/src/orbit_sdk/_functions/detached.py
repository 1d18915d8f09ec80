"""The body of `ctx.start`. The node cancels a child with its parent, so the worker starts the execution as a client."""

from collections.abc import Callable
from typing import Any

from .._context import Context
from .._errors import Failure, OrbitError
from .._rpc import RETRIED_CODES
from .names import digest

MAX_ID_CHARACTERS = 200


def start(
    start_execution: Callable[..., object] | None, name: str, version: str, arguments: dict[str, Any], ctx: Context
) -> str:
    assert start_execution  # Only a worker runs bodies.
    # Every attempt has the same id, so the execution starts once.
    suffix = f"-{name}-{digest(ctx.idempotency_key)[:16]}"
    id: str = arguments["id"] or ctx.execution_id[: MAX_ID_CHARACTERS - len(suffix)] + suffix
    # Only the first request can tell the step's own execution from an older one, so only the step repeats it.
    must_create = bool(arguments["id"]) and ctx.attempt == 1 and not ctx.redelivery
    options = {"id": id, "version": version, "traceparent": ctx.traceparent, "idempotent": not must_create}
    try:
        created = start_execution(arguments["workflow"], arguments["input"], **options)
    except OrbitError as error:
        is_transient = error.code in RETRIED_CODES
        raise Failure(error.code, error.message, retryable=is_transient, unknown=is_transient) from None
    if must_create and not created:
        message = f"execution {id} exists already, so nothing was started; choose another id, or delete that execution"
        raise Failure("EXECUTION_EXISTS", message, retryable=False)
    return id
