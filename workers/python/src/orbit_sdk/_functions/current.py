"""Gives libraries the context of the function whose code calls them."""

from contextvars import ContextVar

from .context import FunctionContext

CURRENT_FUNCTION: ContextVar[FunctionContext | None] = ContextVar("orbit_sdk.function", default=None)


def current_function_context() -> FunctionContext | None:
    """Returns the `ctx` of the running durable function. It is None elsewhere, including in the body of a step."""
    return CURRENT_FUNCTION.get()
