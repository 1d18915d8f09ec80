"""Runs model requests and tool calls as steps."""

import asyncio
import re
from collections.abc import Awaitable, Callable, Iterable, Mapping
from typing import Any, cast

from .. import _json
from .._context import current_context
from .._errors import Failure
from .._functions.context import FunctionContext
from .._functions.options import ScopeOptions, StepOptions, TaskOptions
from .._functions.step import StepFailed
from .turns import ToolCall, turns_of

Body = Callable[[], Awaitable[Any]]

MAX_RESULT_BYTES = 2 << 20
TRANSIENT_STATUSES = (408, 409, 429)


class ToolOptions(TaskOptions, ScopeOptions, total=False):
    """The options of a tool's step, except `key`, `late` and `was`."""

    harmless: bool
    """The tool may safely run again under a new key, so the model gets its failures as errors."""


class HarmlessToolFailed(Exception):
    """The final failure of a harmless tool. The adapter passes its text to the model."""


def require_version(package: str, version: str, oldest: tuple[int, int], next_major: int) -> None:
    numbers = tuple(map(int, re.findall(r"\d+", version)[:2]))
    if not oldest <= numbers < (next_major, 0):
        supported = f"{package}>={oldest[0]}.{oldest[1]},<{next_major}"
        raise ImportError(f"Orbit's SDK does not support {package} {version}; install {supported}")


def check_tool_options(tool: str, options: object) -> ToolOptions:
    allowed = ToolOptions.__optional_keys__ - {"key", "late", "was"}
    if not isinstance(options, Mapping):
        raise TypeError(f"the Orbit options of the tool {tool} must be a dict; got {options!r}")
    if unknown := options.keys() - allowed:
        raise TypeError(f"the tool {tool} has the unknown option {min(unknown)!r}; use {', '.join(sorted(allowed))}")
    return cast(ToolOptions, options)


def model_failure(message: str, status: int | None, retry_after: float | None, details: Any = None) -> Failure:
    """Without a status, the request had no response."""
    retryable = status is None or status >= 500 or status in TRANSIENT_STATUSES
    return Failure("MODEL_ERROR", message, retryable=retryable, retry_after=retry_after, details=details)


def not_json(tool: str, error: Exception) -> Failure:
    message = f"the result of the tool {tool} is not JSON: {error}; return JSON, or a reference to a large field"
    return Failure("INVALID_OUTPUT", message, retryable=False, unknown=True)


async def run_step(ctx: FunctionContext, name: str, body: Body, input: Any, options: Mapping[str, Any]) -> Any:
    """A replay compares `input`. The body does not need it."""

    async def run(_: Any) -> Any:
        return await body()

    return await ctx.step(name, run, input, **cast(StepOptions, options))


async def _run_uninterrupted(body: Body) -> Any:
    """Runs the call of a plain tool, and returns its outcome even after a cancel.

    A cancel cannot stop the tool's thread. If it ended the step, the compensation could run before the effect.
    """
    task, context, cancels = asyncio.ensure_future(body()), current_context(), 0
    while not task.done():
        try:
            await asyncio.wait([task])
        except asyncio.CancelledError:
            cancels += 1
            # A second cancel during a shutdown comes from the closing event loop.
            if cancels > 1 and context and context.shutting_down:
                task.cancel()
                raise
    return task.result()


async def request_model[T](
    ctx: FunctionContext,
    body: Body,
    *,
    newest: Any,
    answered: Iterable[str],
    decode: Callable[[Any], T],
    calls_in: Callable[[T], Iterable[ToolCall]],
    options: TaskOptions,
) -> T:
    """`newest` is the stable content of the newest message, and `answered` the ids of the calls that it answers."""
    turns = turns_of(ctx)
    turn = turns.begin(answered)
    response = decode(await run_step(ctx, "model", body, newest, {**options, "key": turn}))
    turns.note_calls(turn, calls_in(response))
    return response


async def call_tool(
    ctx: FunctionContext, call: ToolCall, body: Body, arguments: Any, options: ToolOptions, *, is_async: bool
) -> Any:
    """Returns the step's output. `arguments` are those that the model has sent. `is_async` describes the tool."""

    async def checked() -> Any:
        output = await (body() if is_async else _run_uninterrupted(body))
        _check_result(call.tool, output)
        return output

    turns = turns_of(ctx)
    settings = {"retry": {"max_attempts": 1}, **options, "key": turns.key(call.step_name, call)}
    if not (is_harmless := settings.pop("harmless", False)):
        settings.setdefault("on_failure", "suspend")
    try:
        return await run_step(ctx, call.step_name, checked, arguments, settings)
    except StepFailed as error:
        if is_harmless:
            raise HarmlessToolFailed(error.message or error.code) from None
        turns.note_failure(call, error)
        raise


def _check_result(tool: str, output: Any) -> None:
    try:
        size = len(_json.encode(output))
    except Exception as error:
        raise not_json(tool, error) from error
    if size > MAX_RESULT_BYTES:
        message = f"the result of the tool {tool} has {size} bytes, and the limit is {MAX_RESULT_BYTES}"
        advice = "store large fields elsewhere, and return a reference"
        raise Failure("OUTPUT_TOO_LARGE", f"{message}; {advice}", retryable=False, unknown=True)
