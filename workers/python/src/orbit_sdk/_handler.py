"""Calls a user's function with typed input, and converts its outcome."""

import asyncio
import concurrent.futures
import contextvars
import inspect
import logging
import re
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from types import SimpleNamespace
from typing import Any, NamedTuple, get_args, get_type_hints

from . import _annotations, _failures, _json
from ._agents import records
from ._blobs.transfer import RETRYABLE_CODES, Blobs
from ._context import CURRENT, Context
from ._errors import Failure, OrbitError
from ._interceptor import Interceptor

log = logging.getLogger("orbit_sdk")

# Runs a function in another thread.
Submit = Callable[[Callable[[], None]], object]


@dataclass(frozen=True)
class Options:
    interceptors: Sequence[Interceptor] = ()
    stack_traces: bool = True
    blobs: Blobs | None = None


class Output(NamedTuple):
    value: Any
    json: bytes
    deferred: bool = False


Outcome = Output | Failure


class Handler:
    """A function of `(input)` or `(input, ctx)`. Calls return a failure instead of raising it.

    Each call needs its own `contextvars.Context`, because it sets the current context.
    """

    def __init__(
        self, function: Callable[..., Any], options: Options, decoder: Callable[[Any], _json.Decoder] = _json.decoder
    ) -> None:
        self._function, self._options = function, options
        # An inline step learns the class of its exception here, and says whether that excludes a retry.
        self.is_final: Callable[[BaseException], bool] | None = None
        target = inspect.unwrap(function)
        target = getattr(target, "func", target)  # functools.partial
        target = target if inspect.isroutine(target) else type(target).__call__
        self.is_async = inspect.iscoroutinefunction(function) or inspect.iscoroutinefunction(target)
        self.needs_loop = self.is_async or bool(options.interceptors or options.blobs)
        signature = _annotations.signature(function)
        if not _accepts(signature, 2) and not _accepts(signature, 1):
            raise TypeError(f"a handler takes (input) or (input, ctx), but {function!r} takes {signature}")
        self._context_parameter = _context_parameter(signature, getattr(target, "__globals__", {}))
        annotation = next(iter(signature.parameters.values())).annotation
        # Only the input is resolved: other annotations may name types that exist for the type checker alone.
        holder = SimpleNamespace(__annotations__={"input": Any if annotation is signature.empty else annotation})
        hints = get_type_hints(holder, getattr(target, "__globals__", {}), include_extras=True)
        self._decode = decoder(hints["input"])

    def call(self, payload: bytes, context: Context) -> Outcome | Awaitable[Any]:
        """Calls a handler that needs no loop. If it returns an awaitable all the same, pass that to `resume`."""
        CURRENT.set(context)
        context._source.payload = payload
        try:
            result = self._invoke(_parse(payload), context)
            return result if _is_pending(result) else _output(result, context)
        except BaseException as error:  # noqa: BLE001 - even SystemExit fails only the task
            return self._failure(error, context)

    async def resume(self, pending: Awaitable[Any], context: Context) -> Outcome:
        return await self._outcome(lambda: _resolve(pending, context), context)

    async def call_async(self, payload: bytes, context: Context, submit: Submit) -> Outcome:
        context._source.payload = payload
        context._source.blobs = self._options.blobs

        async def invoke(input: Any) -> Any:
            if self.is_async:
                return await _resolve(self._invoke(input, context), context)
            return await _resolve(_in_thread(partial(self._invoke, input, context), submit), context)

        proceed: Callable[[Any], Awaitable[Any]] = invoke
        for interceptor in reversed(self._options.interceptors):
            proceed = partial(_intercept, interceptor, context, proceed)
        if not (blobs := self._options.blobs):
            return await self._outcome(lambda: proceed(_parse(payload)), context)
        CURRENT.set(context)
        try:
            value = await proceed(await _join(_in_thread(partial(_load, payload, blobs), submit), context))
            output: Output = await _join(_in_thread(partial(_output, value, context, blobs), submit), context)
            return output
        except BaseException as error:  # noqa: BLE001 - even SystemExit fails only the task
            return self._failure(error, context)

    async def _outcome(self, start: Callable[[], Awaitable[Any]], context: Context) -> Outcome:
        CURRENT.set(context)
        try:
            return _output(await start(), context)
        except BaseException as error:  # noqa: BLE001 - even SystemExit and GeneratorExit fail only the task
            return self._failure(error, context)

    def _invoke(self, input: Any, context: Context) -> Any:
        context.raise_if_cancelled()
        if (input := records.compensation_input(input)) is records.DECLINED:
            return None  # The task compensates an agent's tool call that had no effect.
        try:
            value = self._decode(input, "input")
        except (ValueError, RecursionError) as error:
            raise Failure("INVALID_INPUT", str(error), retryable=False) from error
        if (parameter := self._context_parameter) is None:
            return self._function(value)
        if parameter.kind is parameter.KEYWORD_ONLY:
            return self._function(value, **{parameter.name: context})
        return self._function(value, context)

    def _failure(self, error: BaseException, context: Context) -> Failure:
        failure = self._convert(error, context)
        return _failures.final(failure) if self.is_final and self.is_final(error) else failure

    def _convert(self, error: BaseException, context: Context) -> Failure:
        # The properties and methods of a user's exception can raise anything.
        with suppress(BaseException):
            if (failure := _failures.declared(error)) is not None:
                return failure
        with suppress(BaseException):
            info = (type(error), error, error.__traceback__)
            log.error("task %s of execution %s raised an exception", context.task, context.execution_id, exc_info=info)
        return _failures.unhandled(error, stack_trace=self._options.stack_traces)


async def _intercept(
    interceptor: Interceptor, context: Context, proceed: Callable[[Any], Awaitable[Any]], input: Any
) -> Any:
    return await interceptor.intercept_task(input, context, proceed)


def _is_pending(value: Any) -> bool:
    return inspect.isawaitable(value) or isinstance(value, concurrent.futures.Future)


async def _resolve(value: Any, context: Context) -> Any:
    """Awaits coroutines and futures until a plain value remains."""
    while _is_pending(value):
        if isinstance(value, concurrent.futures.Future):
            value = await _join(value, context)
            continue
        if context.cancelled and inspect.iscoroutine(value):
            value.close()
            raise asyncio.CancelledError
        if context.cancelled and asyncio.isfuture(value):
            value.cancel()
        value = await value
    return value


def _in_thread(function: Callable[[], Any], submit: Submit) -> concurrent.futures.Future[Any]:
    future: concurrent.futures.Future[Any] = concurrent.futures.Future()
    variables = contextvars.copy_context()

    def work() -> None:
        if future.set_running_or_notify_cancel():
            try:
                future.set_result(variables.run(function))
            except BaseException as error:  # noqa: BLE001 - raised again by _join
                future.set_exception(error)

    submit(work)
    return future


async def _join(future: concurrent.futures.Future[Any], context: Context) -> Any:
    """Waits for a thread even after a cancel, because the attempt is running until the thread ends."""
    loop, done, cancels = asyncio.get_running_loop(), asyncio.Event(), 0

    def wake(_: object) -> None:
        with suppress(RuntimeError):  # The loop is closed.
            loop.call_soon_threadsafe(done.set)

    future.add_done_callback(wake)
    while not done.is_set():
        try:
            await done.wait()
        except asyncio.CancelledError:
            cancels += 1
            # A second cancel during a shutdown comes from the closing event loop.
            if future.cancel() or (cancels > 1 and context.shutting_down):
                raise
    if (error := future.exception()) is not None:
        raise error
    return future.result()


def _parse(payload: bytes) -> Any:
    try:
        return _json.parse(payload)
    except (ValueError, RecursionError) as error:
        raise Failure("INVALID_INPUT", str(error), retryable=False) from error


def _load(payload: bytes, blobs: Blobs) -> Any:
    try:
        return blobs.load(_parse(payload), "input")
    except OrbitError as error:
        raise Failure(error.code, error.message, retryable=error.code in RETRYABLE_CODES) from error


def _accepts(signature: inspect.Signature, count: int) -> bool:
    try:
        signature.bind(*range(count))
    except TypeError:
        return False
    return True


def _context_parameter(signature: inspect.Signature, names: dict[str, Any]) -> inspect.Parameter | None:
    """The parameter that receives the context. One with a default must ask for it, by its name or annotation."""
    parameters = list(signature.parameters.values())
    if parameters[0].kind is inspect.Parameter.VAR_POSITIONAL:
        return parameters[0]
    for position, parameter in enumerate(parameters[1:], start=1):
        is_second = position == 1 and parameter.kind < parameter.KEYWORD_ONLY
        if is_second and (parameter.default is parameter.empty or _asks_for_context(parameter, names)):
            return parameter
        has_keyword = parameter.kind in (parameter.POSITIONAL_OR_KEYWORD, parameter.KEYWORD_ONLY)
        # A later parameter keeps any other default, such as a value that `functools.partial` has bound.
        if has_keyword and parameter.default is None and _asks_for_context(parameter, names):
            return parameter.replace(kind=parameter.KEYWORD_ONLY)
    return None


def _asks_for_context(parameter: inspect.Parameter, names: dict[str, Any]) -> bool:
    if parameter.name.strip("_") in ("ctx", "context"):
        return True
    try:
        hint = get_type_hints(SimpleNamespace(__annotations__={"value": parameter.annotation}), names)["value"]
    except Exception:  # noqa: BLE001 - the type may exist for the type checker alone
        return re.search(r"\bContext\b", str(parameter.annotation)) is not None
    return Context in (hint, *get_args(hint))


def _output(value: Any, context: Context, blobs: Blobs | None = None) -> Output:
    if context._deferral.requested:
        return Output(None, b"", deferred=True)
    try:
        return Output(value, blobs._encode(value, context._cancel) if blobs else _json.encode(value))
    except OrbitError as error:
        # The handler has had its effect.
        raise Failure(error.code, error.message, retryable=error.code in RETRYABLE_CODES, unknown=True) from error
    except Exception as error:
        raise Failure("INVALID_OUTPUT", f"the output is not JSON: {error}", retryable=False, unknown=True) from error
