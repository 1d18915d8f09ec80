"""Makes an agent of the OpenAI Agents SDK durable: wrap its model in `OrbitModel`, and use this `function_tool`.

Inside a durable function, each model request and tool call is a step. Elsewhere the agent runs as before.
"""

import asyncio
import functools
import inspect
import itertools
import json
import time
from collections.abc import AsyncIterator, Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from email.utils import parsedate_to_datetime
from typing import Any, ClassVar, overload
from weakref import WeakValueDictionary

import agents

from ._agents import records, steps
from ._agents.turns import ToolCall
from ._errors import Failure
from ._functions.current import current_function_context
from ._functions.options import TaskOptions
from ._functions.step import StepFailed

steps.require_version("openai-agents", agents.__version__, (0, 30), 1)


import openai
from agents.items import TResponseInputItem, TResponseStreamEvent
from agents.tool_context import ToolContext
from openai.types.responses import Response
from pydantic import TypeAdapter

__all__ = ["OrbitModel", "function_tool"]

# The provider runs these, as part of a request.
HOSTED_TOOLS = (
    agents.CodeInterpreterTool,
    agents.FileSearchTool,
    agents.HostedMCPTool,
    agents.ImageGenerationTool,
    agents.ToolSearchTool,
    agents.WebSearchTool,
)
# These would turn an unknown outcome into a message for the model, or need a timer in the function's code.
REFUSED_OPTIONS = {
    "failure_error_function": 'return errors as values, or pass orbit={"harmless": True}',
    "timeout": 'pass orbit={"timeout": …}',
}
# Turns of the event loop in which the runner finishes a call that has returned.
SETTLE_TURNS = 100
RESPONSE_FIELDS = ("response_id", "request_id", "raw_usage", "checkpoint_reason", "end_turn")

_USAGE = TypeAdapter(agents.Usage)
# Gains an item when the tool's own code begins. An error before that is about the arguments.
_ENTERED: ContextVar[list[bool] | None] = ContextVar("orbit_sdk.openai_agents.entered", default=None)


class OrbitModel(agents.Model):
    """Wraps a model. `options` are those of its steps."""

    def __init__(self, model: agents.Model, options: TaskOptions | None = None) -> None:
        if not isinstance(model, agents.Model):
            raise TypeError(f"OrbitModel takes a Model, such as OpenAIProvider().get_model(name); got {model!r}")
        self.wrapped, self._options = model, options or {}

    async def get_response(
        self,
        system_instructions: str | None,
        input: str | list[TResponseInputItem],
        model_settings: agents.ModelSettings,
        tools: list[agents.Tool],
        *arguments: Any,
        **keywords: Any,
    ) -> agents.ModelResponse:
        request: list[Any] = [system_instructions, input, model_settings, tools, *arguments]
        if (ctx := current_function_context()) is None:
            return await self.wrapped.get_response(*request, **keywords)
        for tool in tools:
            _require_durable(tool)

        async def body() -> Any:
            try:
                return _dump(await self.wrapped.get_response(*request, **keywords))
            except Failure:
                raise
            except Exception as error:
                raise _model_failure(error) from error

        newest = _newest_items(input)
        return await steps.request_model(
            ctx,
            body,
            newest=[item["content"] if item.get("role") == "user" else item.get("type") for item in newest],
            answered=[item["call_id"] for item in newest if "call_id" in item],
            decode=_load,
            calls_in=lambda it: [
                ToolCall(item.name, item.call_id) for item in it.output if item.type == "function_call"
            ],
            options=self._options,
        )

    def stream_response(self, *arguments: Any, **keywords: Any) -> AsyncIterator[TResponseStreamEvent]:
        if current_function_context():
            raise agents.UserError("a durable function cannot use Runner.run_streamed; use Runner.run")
        return self.wrapped.stream_response(*arguments, **keywords)

    def get_default_model_settings(self) -> agents.ModelSettings | None:
        return self.wrapped.get_default_model_settings()

    def get_retry_advice(self, request: agents.ModelRetryAdviceRequest) -> agents.ModelRetryAdvice | None:
        return None if current_function_context() else self.wrapped.get_retry_advice(request)

    async def close(self) -> None:
        await self.wrapped.close()


@overload
def function_tool(
    function: Callable[..., Any], *, orbit: steps.ToolOptions | None = None, **options: Any
) -> agents.FunctionTool: ...
@overload
def function_tool(
    *, orbit: steps.ToolOptions | None = None, **options: Any
) -> Callable[[Callable[..., Any]], agents.FunctionTool]: ...
def function_tool(
    function: Callable[..., Any] | None = None, *, orbit: steps.ToolOptions | None = None, **options: Any
) -> Any:
    """Replaces the SDK's decorator. `orbit` has the options of the tool's step, and `harmless`."""
    if function is None:
        return functools.partial(function_tool, orbit=orbit, **options)
    if not inspect.isroutine(function):
        raise TypeError(f"a durable tool must be a function or a method; got {function!r}")
    for option in sorted(options.keys() & REFUSED_OPTIONS.keys()):
        raise TypeError(f"a durable tool cannot have {option}; {REFUSED_OPTIONS[option]}")
    tool: agents.FunctionTool = agents.function_tool(function, failure_error_function=None, **options)
    tool.on_invoke_tool = _Invoker(function, steps.check_tool_options(tool.name, orbit or {}), options)
    return tool


class _Invoker:
    def __init__(self, function: Callable[..., Any], options: steps.ToolOptions, sdk_options: dict[str, Any]) -> None:
        self._options = options
        self._is_async = inspect.iscoroutinefunction(function)
        self._plain = agents.function_tool(function, **sdk_options)
        self._raising = agents.function_tool(_noting_entry(function), failure_error_function=None, **sdk_options)

    async def __call__(self, context: ToolContext[Any], arguments: str) -> Any:
        if (ctx := current_function_context()) is None:
            return await self._plain.on_invoke_tool(context, arguments)

        async def body() -> Any:
            entered: list[bool] = []
            _ENTERED.set(entered)
            try:
                return records.returned(await self._raising.on_invoke_tool(context, arguments))
            except agents.ModelBehaviorError as error:
                if entered:
                    raise
                return records.declined({"message": agents.default_tool_error_function(context, error)})

        sent: Any = arguments
        with suppress(ValueError):
            sent = json.loads(arguments, parse_constant=str)
        call = ToolCall(context.tool_name, context.tool_call_id)
        batch = _Batch.of(context)
        try:
            with batch.open_call():
                output = await steps.call_tool(ctx, call, body, sent, self._options, is_async=self._is_async)
        except steps.HarmlessToolFailed as error:
            return f"The tool has failed: {error}"
        except StepFailed as error:
            await batch.fail(error)
            return "The run has failed."
        result, record = records.read(output)
        return record["message"] if record else result


class _Batch:
    """The concurrent tool calls of one run.

    When a tool raises, the runner stops the others with a timer, which the function's event loop refuses.
    So only the first failure is raised, after the other calls have ended.
    """

    _by_run: ClassVar[WeakValueDictionary[int, _Batch]] = WeakValueDictionary()

    def __init__(self, usage: agents.Usage) -> None:
        self._usage = usage  # Keeps its id in use.
        self._open_calls = 0
        self._is_idle = asyncio.Event()
        self._is_failing = False

    @classmethod
    def of(cls, context: ToolContext[Any]) -> _Batch:
        """The calls of a run share its usage."""
        return cls._by_run.setdefault(id(context.usage), cls(context.usage))

    @contextmanager
    def open_call(self) -> Iterator[None]:
        self._open_calls += 1
        self._is_idle.clear()
        try:
            yield
        finally:
            self._open_calls -= 1
            if not self._open_calls:
                self._is_idle.set()

    async def fail(self, error: StepFailed) -> None:
        if self._is_failing:
            return
        self._is_failing = True
        try:
            while True:
                await self._is_idle.wait()
                for _ in range(SETTLE_TURNS):
                    await asyncio.sleep(0)
                if self._is_idle.is_set():
                    raise error
        finally:
            self._is_failing = False


def _noting_entry(function: Callable[..., Any]) -> Callable[..., Any]:
    @functools.wraps(function)
    def call(*arguments: Any, **keywords: Any) -> Any:
        if (entered := _ENTERED.get()) is not None:
            entered.append(True)
        return function(*arguments, **keywords)

    @functools.wraps(function)
    async def call_async(*arguments: Any, **keywords: Any) -> Any:
        return await call(*arguments, **keywords)

    return call_async if inspect.iscoroutinefunction(function) else call


def _require_durable(tool: agents.Tool) -> None:
    if not (isinstance(tool, HOSTED_TOOLS) or isinstance(getattr(tool, "on_invoke_tool", None), _Invoker)):
        raise agents.UserError(
            f"the tool {tool.name} would run outside a step; define it with orbit_sdk.openai_agents.function_tool"
        )


def _newest_items(input: str | list[TResponseInputItem]) -> list[Mapping[str, Any]]:
    """The prompts and tool results since the model's last output."""
    items: list[Any] = [{"role": "user", "content": input}] if isinstance(input, str) else input
    items = [item for item in items if item.get("role") not in ("system", "developer")]
    newest = itertools.takewhile(lambda it: it.get("role") == "user" or "output" in it, reversed(items))
    return list(newest)[::-1]


def _dump(response: agents.ModelResponse) -> dict[str, Any]:
    output = [
        item.model_dump(mode="json", by_alias=True, exclude_unset=True, warnings=False) for item in response.output
    ]
    fields = {name: value for name in RESPONSE_FIELDS if (value := getattr(response, name)) is not None}
    return {"output": output, "usage": _USAGE.dump_python(response.usage, mode="json"), **fields}


def _load(record: dict[str, Any]) -> agents.ModelResponse:
    """The mock of a test needs only `output`."""
    # Like the client, this does not validate. A recorded response that it refused would suspend every replay.
    output = Response.construct(output=record["output"]).output
    usage = _USAGE.validate_python(record.get("usage", {}))
    fields: dict[str, Any] = {name: record.get(name) for name in RESPONSE_FIELDS}
    return agents.ModelResponse(output=output, usage=usage, **fields)


def _model_failure(error: Exception) -> Failure:
    if not isinstance(error, openai.APIStatusError):
        return steps.model_failure(f"{type(error).__name__}: {error}", None, None)
    delay = _retry_after(error.response.headers)
    return steps.model_failure(str(error), error.status_code, delay, {"status": error.status_code})


def _retry_after(headers: Mapping[str, str]) -> float | None:
    with suppress(KeyError, ValueError):
        return float(headers["retry-after-ms"]) / 1000
    with suppress(KeyError, ValueError):
        return float(headers["retry-after"])
    with suppress(KeyError, ValueError):
        return parsedate_to_datetime(headers["retry-after"]).timestamp() - time.time()
    return None
