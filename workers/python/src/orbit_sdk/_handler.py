"""Calls a user's function with typed input, and converts its outcome."""

import asyncio
import inspect
import logging
import traceback
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any, NamedTuple, get_type_hints

from . import _json
from ._context import Context
from ._errors import Failure

log = logging.getLogger("orbit_sdk")


class Output(NamedTuple):
    value: Any
    json: bytes


Outcome = Output | Failure


class Handler:
    """A function of `(input)` or `(input, ctx)`. Calls return a failure instead of raising it."""

    def __init__(self, function: Callable[..., Any]) -> None:
        self._function = function
        target = inspect.unwrap(function)
        target = getattr(target, "func", target)  # functools.partial
        target = target if inspect.isroutine(target) else type(target).__call__
        self.is_async = inspect.iscoroutinefunction(function) or inspect.iscoroutinefunction(target)
        signature = inspect.signature(function)
        self._takes_context = _accepts(signature, 2)
        if not self._takes_context and not _accepts(signature, 1):
            raise TypeError(f"a handler takes (input) or (input, ctx), but {function!r} takes {signature}")
        annotation = next(iter(signature.parameters.values())).annotation
        # Only the input is resolved: other annotations may name types that exist for the type checker alone.
        holder = SimpleNamespace(__annotations__={"input": Any if annotation is signature.empty else annotation})
        self._decode = _json.decoder(get_type_hints(holder, getattr(target, "__globals__", {}))["input"])

    def call(self, payload: bytes, context: Context) -> Outcome:
        try:
            return _output(self._invoke(payload, context))
        except BaseException as error:  # noqa: BLE001 - even SystemExit fails only the task
            return _failure(error, context)

    async def call_async(self, payload: bytes, context: Context) -> Outcome:
        try:
            return _output(await self._invoke(payload, context))
        except GeneratorExit:
            raise
        except BaseException as error:  # noqa: BLE001 - even SystemExit fails only the task
            return _failure(error, context)

    def _invoke(self, payload: bytes, context: Context) -> Any:
        context.raise_if_cancelled()
        try:
            value = self._decode(_json.parse(payload), "input")
        except ValueError as error:
            raise Failure("INVALID_INPUT", str(error), retryable=False) from error
        return self._function(value, context) if self._takes_context else self._function(value)


def _accepts(signature: inspect.Signature, count: int) -> bool:
    try:
        signature.bind(*range(count))
    except TypeError:
        return False
    return True


def _output(value: Any) -> Output:
    try:
        return Output(value, _json.encode(value))
    except Exception as error:
        raise Failure("INVALID_OUTPUT", f"the output is not JSON: {error}", retryable=False, unknown=True) from error


def _failure(error: BaseException, context: Context) -> Failure:
    if isinstance(error, Failure):
        return error
    if isinstance(error, asyncio.CancelledError):
        return Failure("STOPPED", "the task was cancelled or timed out", unknown=True)
    log.error("task %s of execution %s raised an exception", context.task, context.execution_id, exc_info=error)
    failure = Failure("UNHANDLED_ERROR", "".join(traceback.format_exception_only(error)).strip(), unknown=True)
    failure.__cause__ = error
    return failure
