"""Makes a Pydantic AI agent durable: `Agent(model, name="travel", capabilities=[OrbitDurability()])`.

Inside a durable function, each model request and tool call is a step. Elsewhere the agent runs as before.
"""

import re
import time
from collections.abc import AsyncIterable, Awaitable, Callable, Mapping, Sequence
from contextvars import ContextVar
from datetime import timedelta
from typing import Any, ClassVar

import pydantic_ai

from ._agents import records, steps
from ._agents.turns import ToolCall
from ._context import current_context
from ._errors import Failure
from ._functions.context import FunctionContext
from ._functions.current import current_function_context
from ._functions.options import TaskOptions
from ._functions.step import StepFailed
from ._functions.targets import Signal

steps.require_version("pydantic-ai-slim", pydantic_ai.__version__, (2, 85), 3)


from pydantic import JsonValue
from pydantic_ai import durable_exec as durable
from pydantic_ai import exceptions, messages
from pydantic_ai.agent import EventStreamHandler
from pydantic_ai.capabilities import HandleDeferredToolCalls, ValidatedToolArgs, WrapToolExecuteHandler
from pydantic_ai.models import Model
from pydantic_ai.tools import AgentDepsT, RunContext, ToolDefinition
from pydantic_core import PydanticSerializationError, to_jsonable_python

__all__ = ["ANSWER", "AwaitAnswers", "OrbitDurability"]


ANSWER: Signal[JsonValue, Any] = Signal("agent_answer", keyed=True)
"""Answers an approval or another external event. Its correlation key is the resume token."""

UNUSABLE_ANSWERS_MAX = 3
HEARTBEAT_SECONDS = 0.25
# The framework reports its own tool timeout as a request for a retry, although the tool may have had its effect.
TIMED_OUT = re.compile(r"Timed out after [\d.e+-]+ seconds\.")
# The recorded kinds of calls that have returned, and of those that a tool has refused on purpose.
RETURNED = ("tool_return", "tool_content_result", "tool_return_with_raw_content")
DEFERRED = ("approval_required", "call_deferred")
REFUSED = ("model_retry", "tool_failed")

_CALL: ContextVar[tuple[messages.ToolCallPart, ToolDefinition]] = ContextVar("orbit_sdk.pydantic_ai.call")


class OrbitDurability(durable.BaseDurabilityCapability[AgentDepsT]):
    """The capability. A tool's `metadata={"orbit": {…}}` has the options of its step, and `harmless`.

    `model_options` are those of the model's steps. With `stream_text`, their heartbeat details are the text so far.
    """

    uses: ClassVar[tuple[Signal[Any, Any], ...]] = (ANSWER,)
    """The entries for the function's `uses`, if the agent waits for approvals."""

    engine_spec = durable.DurabilityEngineSpec(
        engine_name="Orbit",
        durable_unit_noun="step",
        durable_container_noun="function",
        codec=durable.JSON_CODEC,
        # Connections belong to the worker's event loop, so only the body of a step may open one.
        toolset_lifecycles={"function": "enter-always", "mcp": "enter-outside-durable", "dynamic": "enter-never"},
        unsupported_runtime_toolset_kinds=frozenset({"function", "mcp", "dynamic"}),
        tool_config_key="orbit",
        thread_wakeable_loop=False,
    )

    def __init__(
        self,
        *,
        model_options: TaskOptions | None = None,
        stream_text: bool = False,
        models: Mapping[str, Model] | None = None,
        event_stream_handler: EventStreamHandler[AgentDepsT] | None = None,
        name: str | None = None,
    ) -> None:
        if stream_text and event_stream_handler:
            raise exceptions.UserError("stream_text is an event_stream_handler; pass only one of them")
        handler = _report_text if stream_text else event_stream_handler
        super().__init__(models=models, event_stream_handler=handler, name=name)
        self._orbit_backend = _Backend(model_options or {}, records_events=not stream_text)

    @property
    def in_durable_context(self) -> bool:
        return current_function_context() is not None

    def get_durable_operation_backend(self) -> durable.DurableOperationBackend[Any]:
        return self._orbit_backend

    def get_default_run_id(self) -> str | None:
        return str(ctx.uuid("agent_run")) if (ctx := current_function_context()) else None

    def get_default_conversation_id(self, run_id: str) -> str | None:
        return durable.conversation_id_from_run_id(run_id) if self.in_durable_context else None

    async def durable_sleep(self, seconds: float) -> None:
        await _function().sleep("agent_delay", seconds)

    def external_event_waiter(self) -> durable.ExternalEventWaiter:
        return _Waiter()

    async def prepare_tools(self, ctx: RunContext[AgentDepsT], tool_defs: list[ToolDefinition]) -> list[ToolDefinition]:
        for definition in tool_defs if self.in_durable_context else ():
            _options_of(definition)
        return await super().prepare_tools(ctx, tool_defs)

    async def wrap_tool_execute(
        self,
        ctx: RunContext[AgentDepsT],
        *,
        call: messages.ToolCallPart,
        tool_def: ToolDefinition,
        args: ValidatedToolArgs,
        handler: WrapToolExecuteHandler,
    ) -> Any:
        # The backend gets only validated arguments, which can have random defaults.
        token = _CALL.set((call, tool_def))
        try:
            return await super().wrap_tool_execute(ctx, call=call, tool_def=tool_def, args=args, handler=handler)
        finally:
            _CALL.reset(token)


class AwaitAnswers(HandleDeferredToolCalls[AgentDepsT]):
    """A `HandleDeferredToolCalls` that runs its handler again for the calls that an answer has not decided.

    The framework raises an error for an invalid or partial answer, and so would every replay.
    """

    async def handle_deferred_tool_calls(
        self, ctx: RunContext[AgentDepsT], *, requests: pydantic_ai.DeferredToolRequests
    ) -> pydantic_ai.DeferredToolResults:
        decided, unusable = pydantic_ai.DeferredToolResults(), 0
        while pending := requests.remaining(decided):
            if unusable == UNUSABLE_ANSWERS_MAX:
                message = "No valid answer on this tool call arrived."
                decided.approvals |= {it.tool_call_id: pydantic_ai.ToolDenied(message) for it in pending.approvals}
                decided.calls |= {it.tool_call_id: exceptions.ToolFailed(message) for it in pending.calls}
                break
            try:
                answer = await super().handle_deferred_tool_calls(ctx, requests=pending)
            except exceptions.UserError as error:
                if not isinstance(error.__cause__, ValueError):
                    raise
                _function().log.warning("ignoring an answer: %s", error)
                answer = None
            if answer and (answer.approvals or answer.calls):
                decided.update(answer)
            else:
                unusable += 1
        return decided


class _Backend(durable.DurableOperationBackend[object]):
    def __init__(self, model_options: TaskOptions, *, records_events: bool) -> None:
        self.model_options, self.records_events = model_options, records_events

    def bind[P, W, R](self, operation: durable.DurableOperation[P, W, R]) -> durable.BoundDurableOperation[P, W, R]:
        return _Operation(operation, self)

    def config_for_tool(self, operation: object, *, tool: object | None, tool_name: str) -> object:
        return {}

    def registrations(self) -> Sequence[Callable[..., object]]:
        return ()

    def execution_attempt(self) -> int:
        return context.attempt if (context := current_context()) else 1


class _Operation[P, W, R]:
    def __init__(self, operation: durable.DurableOperation[P, W, R], backend: _Backend) -> None:
        self.operation, self._backend = operation, backend

    async def __call__(self, params: P, *, config: object | None = None) -> R:
        id, ctx = self.operation.operation_id, current_function_context()
        if ctx is None or (isinstance(id, durable.EventStreamHandlerId) and not self._backend.records_events):
            return await self.operation.handler(params)
        try:
            if isinstance(id, durable.ModelRequestId) and isinstance(params, durable.ModelRequestParams):
                return await self._request_model(ctx, params, params.messages[-1])
            if isinstance(id, durable.ToolsetCallToolId):
                return await self._call_tool(ctx, params)
            name, options = _name_of(id), self._backend.model_options if self.operation.config_role == "model" else {}
            return self.operation.result_codec.load(
                await steps.run_step(ctx, name, lambda: self._run(params), None, options)
            )
        except StepFailed as failure:
            if failure.code == "MODEL_ERROR" and failure.details and self.operation.config_role == "model":
                # Fallbacks and hooks expect the framework's error. Uncaught, its cause fails the function.
                raise _rebuild_model_error(failure) from failure
            raise

    async def _run(self, params: P) -> Any:
        try:
            with durable.durable_unit_scope():
                return self.operation.result_codec.dump(await self.operation.handler(params))
        except exceptions.ModelAPIError as error:
            raise _model_failure(error) from error
        except Exception as error:
            if durable.is_non_retryable(error):
                raise Failure("AGENT_ERROR", f"{type(error).__name__}: {error}", retryable=False) from error
            raise

    async def _request_model(self, ctx: FunctionContext, params: P, newest: messages.ModelMessage) -> R:
        answers = [it for it in newest.parts if isinstance(it, messages.ToolReturnPart | messages.RetryPromptPart)]
        return await steps.request_model(
            ctx,
            lambda: self._run(params),
            newest=_stable_content(newest),
            answered=[it.tool_call_id for it in answers],
            decode=self.operation.result_codec.load,
            calls_in=_calls_in,
            options=self._backend.model_options,
        )

    async def _call_tool(self, ctx: FunctionContext, params: P) -> R:
        part, definition = _CALL.get()
        options = _options_of(definition)

        async def body() -> Any:
            with durable.durable_unit_scope():
                result = await self.operation.handler(params)
            try:
                record = self.operation.result_codec.dump(result)
            except (PydanticSerializationError, TypeError, ValueError) as error:
                raise steps.not_json(part.tool_name, error) from error
            return _tool_output(record, definition, options)

        call = ToolCall(part.tool_name, part.tool_call_id)
        # Only the tools of a function toolset say whether they run in a thread.
        is_async = getattr(getattr(params, "tool", None), "is_async", True)
        try:
            output = await steps.call_tool(ctx, call, body, part.args_as_dict(), options, is_async=is_async)
        except steps.HarmlessToolFailed as error:
            raise exceptions.ToolFailed(str(error)) from None
        result, record = records.read(output)
        return self.operation.result_codec.load(record or _plain_record(result))


class _Waiter(durable.ExternalEventWaiter):
    async def wait(
        self, name: str, *, ask: Callable[[str], Awaitable[JsonValue]], timeout: timedelta | None
    ) -> JsonValue:
        ctx = _function()
        token = str(ctx.uuid(name))

        async def body() -> JsonValue:
            with durable.durable_unit_scope():
                return await ask(token)

        answer: JsonValue = await steps.run_step(ctx, f"ask_{name}", body, None, {})
        if answer is not None:
            return answer
        try:
            answer = await ctx.wait_for_signal(f"wait_{name}", ANSWER, correlation_key=token, timeout=timeout)
        except StepFailed as error:
            if error.code != "AWAIT_TIMEOUT":
                raise
            raise durable.ExternalEventError(f"no answer arrived within {timeout}") from error
        return answer


def _function() -> FunctionContext:
    if ctx := current_function_context():
        return ctx
    raise exceptions.UserError("only the code of a durable function can wait, and the body of a step cannot")


def _name_of(id: durable.DurableOperationId) -> str:
    """Running executions depend on these names."""
    match id:
        case durable.CapabilityOperationId():
            return f"{id.capability_id}_{id.operation}"
        case durable.ToolsetGetToolsId():
            return f"list_tools_{id.toolset_id}"
        case durable.ToolsetGetInstructionsId():
            return f"instructions_{id.toolset_id}"
        case durable.ToolsetValidateToolArgumentsId():
            return "validate_arguments"
        case durable.EventStreamHandlerId():
            return "agent_event"
        case durable.ModelCountTokensId():
            return "count_tokens"
        case durable.ModelCompactMessagesId():
            return "compact_messages"
        case durable.ModelCancelSuspendedResponseId():
            return "cancel_response"
    raise exceptions.UserError(f"Orbit's adapter does not support the operation {type(id).__name__}")


def _options_of(definition: ToolDefinition) -> steps.ToolOptions:
    return steps.check_tool_options(definition.name, (definition.metadata or {}).get("orbit", {}))


def _stable_content(message: messages.ModelMessage) -> Any:
    """Leaves out instructions, times, ids and the framework's own wording, which can change during a run."""
    content: list[object] = []
    for part in message.parts:
        if isinstance(part, messages.UserPromptPart):
            content.append(part.content)
        elif isinstance(part, messages.ToolReturnPart | messages.RetryPromptPart):
            content.append({"tool": part.tool_name})
    return to_jsonable_python(content, bytes_mode="base64", fallback=lambda value: type(value).__name__)


def _calls_in(result: Any) -> list[ToolCall]:
    """The result of a streamed request can wrap its response."""
    response: messages.ModelResponse = getattr(result, "response", result)
    return [ToolCall(call.tool_name, call.tool_call_id) for call in response.tool_calls]


def _plain_record(result: Any) -> dict[str, Any]:
    return {"kind": "tool_return", "result": result}


def _tool_output(record: Any, definition: ToolDefinition, options: steps.ToolOptions) -> Any:
    """The framework records several exceptions as results. Only a tool's own refusal is known to have no effect."""
    kind, message = record["kind"], record.get("message", "")
    if kind in RETURNED:
        result = record["result"]
        is_wrapped = kind != "tool_content_result" and isinstance(result, dict) and result.get("kind") == "tool-return"
        if is_wrapped or kind == "tool_return_with_raw_content":
            return records.returned(result["return_value"], record)
        is_plain = kind == "tool_return" and not any(record[name] for name in record.keys() - {"kind", "result"})
        return records.returned(result, None if is_plain else record)
    # Only MCP tools have annotations. Their servers report crashes and refusals alike.
    is_mcp = "annotations" in (definition.metadata or {})
    is_refusal = kind in REFUSED and not is_mcp and not TIMED_OUT.fullmatch(message)
    if is_refusal or kind in DEFERRED or options.get("harmless"):
        return records.declined(record)
    reason = message or "; ".join(f"{it['loc']}: {it['msg']}" for it in record.get("errors", ())) or kind
    raise Failure("TOOL_ERROR", f"the tool {definition.name} may have taken effect: {reason}", unknown=True)


def _model_failure(error: exceptions.ModelAPIError) -> Failure:
    status = error.status_code if isinstance(error, exceptions.ModelHTTPError) else None
    names = (it.__name__ for it in type(error).__mro__)
    category = next((name for name in names if _category(name)), None)
    body = to_jsonable_python(error.body, fallback=str)
    details = {"model": error.model_name, "status": status, "category": category, "body": body}
    failure = steps.model_failure(str(error), status, error.retry_after, details)
    failure.retryable &= not durable.is_non_retryable(error)
    return failure


def _category(name: str | None) -> Any:
    found = getattr(exceptions, name, None) if name and name.startswith("Model") else None
    is_general = found in (exceptions.ModelAPIError, exceptions.ModelHTTPError)
    return found if found and issubclass(found, exceptions.ModelAPIError) and not is_general else None


def _rebuild_model_error(failure: StepFailed) -> exceptions.ModelAPIError:
    model, status, body = (failure.details.get(name) for name in ("model", "status", "body"))
    category = _category(failure.details.get("category"))
    try:
        if status:
            return exceptions.ModelHTTPError.for_category(category, status_code=status, model_name=model, body=body)
        error: exceptions.ModelAPIError = (category or exceptions.ModelAPIError)(model, failure.message, body=body)
        return error
    except KeyError, TypeError, ValueError:  # Some categories have constructors of their own.
        return exceptions.ModelAPIError(model, failure.message, body=body)


async def _report_text(_: RunContext[Any], events: AsyncIterable[messages.AgentStreamEvent]) -> None:
    context, pieces, due = current_context(), [], 0.0
    async for event in events:
        if isinstance(event, messages.PartStartEvent) and isinstance(event.part, messages.TextPart):
            pieces.append(event.part.content)
        elif isinstance(event, messages.PartDeltaEvent) and isinstance(event.delta, messages.TextPartDelta):
            pieces.append(event.delta.content_delta)
        if context and any(pieces) and time.monotonic() >= due:
            context.heartbeat({"text": "".join(pieces)})
            due = time.monotonic() + HEARTBEAT_SECONDS
