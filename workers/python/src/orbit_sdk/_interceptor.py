"""Hooks around handlers and client calls."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any

from ._context import Context


@dataclass
class Call:
    """One request of a client. An interceptor may change `request` and `metadata`."""

    method: str
    """The gRPC method, such as `orbit.api.v1.OrbitService/StartExecution`."""
    request: Any
    """A message from `orbit_sdk.api`."""
    metadata: dict[str, str]
    """gRPC metadata, with lower-case keys. The token is added later."""


class Interceptor:
    """Override either method, and pass instances as `interceptors=[…]`. The first in the list is the outermost."""

    async def intercept_task(self, input: Any, ctx: Context, proceed: Callable[[Any], Awaitable[Any]]) -> Any:
        """Runs around each attempt, on the worker's event loop.

        `input` is the parsed JSON. `proceed(input)` checks it against the handler's annotation, and returns or raises
        what the handler does. Context variables that are set here reach the handler, even a plain `def`.
        """
        return await proceed(input)

    async def intercept_call(self, call: Call, proceed: Callable[[Call], Awaitable[Any]]) -> Any:
        """Runs once around each request and all its retries. `proceed(call)` returns the response message."""
        return await proceed(call)
