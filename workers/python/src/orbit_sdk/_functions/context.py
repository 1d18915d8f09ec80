"""The operations that the code of a function can use."""

# mypy takes the overloads for lambdas to be unreachable; see `body_types`.
# mypy: disable-error-code="overload-overlap, overload-cannot-match"

import inspect
import logging
from collections.abc import Awaitable, Callable, Iterator, Mapping
from contextlib import contextmanager
from datetime import datetime
from functools import partial
from random import Random
from typing import Any, NoReturn, Unpack, overload
from uuid import UUID

from .. import _annotations, _failures, _json, _times
from .._handler import Handler, _accepts
from . import blocks, captured, detached, hints, journal, unwinding
from .body_types import Body, Json, NotLambda, Plain, TakesContext, TakesInput, TakesNothing, Text
from .loop import SCOPE
from .names import digest, name_of, step_id
from .options import (
    BlockOptions,
    CallOptions,
    Duration,
    NameOptions,
    RetriedScopeOptions,
    SendOptions,
    StartOptions,
    StepOptions,
    WaitOptions,
    key_text,
    milliseconds,
    spec_fields,
    take_error_classes,
)
from .received import ReceivedSignal
from .replay import Replay
from .retries import RetriedScope
from .step import Abort, Done, InvalidSignal, RaceResult, Request, Step, source_line
from .targets import Signal, Target


class FunctionContext:
    """The `ctx` of a durable function. A failed step raises `StepFailed`. A misuse suspends the function."""

    def __init__(self, replay: Replay) -> None:
        self._replay, self._uses, task = replay, replay.function._uses, replay.task
        self.execution_id: str = task.execution_id
        self.run: int = task.run
        self.workflow: str = task.workflow
        self.version: str = task.contract_version
        """The version that this execution uses, which can be one of `also_serves`."""
        self.log: logging.LoggerAdapter[logging.Logger] = _ReplayLogger(replay)
        """A logger that is silent during a replay."""

    @overload
    def step[Out](
        self, name: str, body: TakesNothing[Awaitable[Out]] | NotLambda, **options: Unpack[StepOptions]
    ) -> Step[Out]: ...
    @overload
    def step[Out](
        self, name: str, body: TakesNothing[Out] | NotLambda, **options: Unpack[StepOptions]
    ) -> Step[Out]: ...
    @overload
    def step[P: Plain](
        self, name: str, body: TakesNothing[Awaitable[P]], **options: Unpack[StepOptions]
    ) -> Step[P]: ...
    @overload
    def step[P: Plain](self, name: str, body: TakesNothing[P], **options: Unpack[StepOptions]) -> Step[P]: ...
    @overload
    def step[S: Text](self, name: str, body: TakesNothing[S], **options: Unpack[StepOptions]) -> Step[str]: ...
    @overload
    def step[Out](self, name: str, body: TakesNothing[Out], **options: Unpack[StepOptions]) -> Step[Json]: ...
    @overload
    def step[In, Out](
        self, name: str, body: TakesInput[In, Awaitable[Out]] | NotLambda, input: In, **options: Unpack[StepOptions]
    ) -> Step[Out]: ...
    @overload
    def step[In, Out](
        self, name: str, body: TakesInput[In, Out] | NotLambda, input: In, **options: Unpack[StepOptions]
    ) -> Step[Out]: ...
    @overload
    def step[In, P: Plain](
        self, name: str, body: TakesInput[In, Awaitable[P]], input: In, **options: Unpack[StepOptions]
    ) -> Step[P]: ...
    @overload
    def step[In, P: Plain](
        self, name: str, body: TakesInput[In, P], input: In, **options: Unpack[StepOptions]
    ) -> Step[P]: ...
    @overload
    def step[In, S: Text](
        self, name: str, body: TakesInput[In, S], input: In, **options: Unpack[StepOptions]
    ) -> Step[str]: ...
    @overload
    def step[In, Out](
        self, name: str, body: TakesInput[In, Out], input: In, **options: Unpack[StepOptions]
    ) -> Step[Json]: ...
    @overload
    def step[In, Out](
        self, name: str, body: TakesContext[In, Awaitable[Out]] | NotLambda, input: In, **options: Unpack[StepOptions]
    ) -> Step[Out]: ...
    @overload
    def step[In, Out](
        self, name: str, body: TakesContext[In, Out] | NotLambda, input: In, **options: Unpack[StepOptions]
    ) -> Step[Out]: ...
    @overload
    def step[In, P: Plain](
        self, name: str, body: TakesContext[In, Awaitable[P]], input: In, **options: Unpack[StepOptions]
    ) -> Step[P]: ...
    @overload
    def step[In, P: Plain](
        self, name: str, body: TakesContext[In, P], input: In, **options: Unpack[StepOptions]
    ) -> Step[P]: ...
    @overload
    def step[In, S: Text](
        self, name: str, body: TakesContext[In, S], input: In, **options: Unpack[StepOptions]
    ) -> Step[str]: ...
    @overload
    def step[In, Out](
        self, name: str, body: TakesContext[In, Out], input: In, **options: Unpack[StepOptions]
    ) -> Step[Json]: ...
    def step(self, name: str, body: Callable[..., Any], input: Any = ..., **options: Unpack[StepOptions]) -> Step[Any]:
        """Runs `body` in this worker, like a task handler. The result is decoded as its return annotation."""
        settings, final_errors = take_error_classes(options)
        with self._request("inline", name, settings, StepOptions, None if input is ... else input) as request:
            if not callable(body):
                raise TypeError(f"the body must be a function, without a call; got {type(body).__name__}")
            request.decode = hints.decoder(hints.output_type(body))
            function = _ignore_input(body) if input is ... else body
            request.handler = Handler(function, self._replay.function._options, hints.decoder)
            request.handler.is_final = partial(_is_final, request, final_errors)
            self._note_body(request, body)
        return Step(self._replay, request)

    def start[In](self, name: str, target: Target[In, Any], input: In, **options: Unpack[StartOptions]) -> Step[str]:
        """Starts a workflow or function of `uses` as an independent execution, and returns its id without waiting."""
        settings = {option: value for option, value in options.items() if option != "id"}
        settings["retry"] = options.get("retry") or detached.RETRY
        arguments = {"workflow": getattr(target, "name", None), "id": options.get("id"), "input": input}
        with self._request("inline", name, settings, StepOptions, arguments) as request:
            if (used := self._uses.target(target)).kind != "workflow":
                raise TypeError(f"only a workflow or a function can be started; use ctx.call for {used!r}")
            body = partial(detached.start, self._replay.start_execution, request.name, used.version)
            request.handler = Handler(body, self._replay.function._options, hints.decoder)
        return Step(self._replay, request)

    @overload
    def call[In, Out](
        self, name: str, target: Target[In, Out], input: In, **options: Unpack[CallOptions]
    ) -> Step[Out]: ...
    @overload
    def call[In, Out](
        self, name: str, target: Body[In, Awaitable[Out]], input: In, **options: Unpack[CallOptions]
    ) -> Step[Out]: ...
    @overload
    def call[In, Out](
        self, name: str, target: Body[In, Out], input: In, **options: Unpack[CallOptions]
    ) -> Step[Out]: ...
    def call(self, name: str, target: Any, input: Any, **options: Unpack[CallOptions]) -> Step[Any]:
        """Runs a task on any worker, or a workflow or function as a child. `target` must be in `uses`."""
        with self._request("task", name, options, CallOptions, input) as request:
            used = self._uses.target(target)
            request.spec |= {"kind": used.kind, "target": used.name}
            request.decode = hints.decoder(used.output)
        return Step(self._replay, request)

    def sleep(self, name: str, duration: Duration, **options: Unpack[NameOptions]) -> Step[None]:
        """Waits for a timedelta, a number of seconds, or a duration such as `3d`."""
        with self._request("sleep", name, options, NameOptions) as request:
            request.spec["ms"] = milliseconds(duration)
        return Step(self._replay, request)

    def sleep_until(self, name: str, time: datetime, **options: Unpack[NameOptions]) -> Step[None]:
        """Waits until a time, by the node's clock."""
        with self._request("sleep_until", name, options, NameOptions) as request:
            if not isinstance(time, datetime) or time.utcoffset() is None:
                raise TypeError(f"the time must be a datetime with a time zone; got {time!r}")
            request.spec["ms"] = max(0, round(time.timestamp() * 1000))
        return Step(self._replay, request)

    def wait_for_signal[T](
        self,
        name: str,
        signal: Signal[T, Any],
        *,
        correlation_key: str | int | None = None,
        **options: Unpack[WaitOptions],
    ) -> Step[T]:
        """Returns the payload of the next signal. A keyed signal needs a `correlation_key`."""
        with self._request("await", name, options, WaitOptions) as request:
            listed = self._uses.lists["signals"], self._uses.lists["keyed_signals"]
            if not isinstance(signal, Signal) or signal.name not in listed[signal.keyed]:
                raise ValueError(f"{signal!r} is not a Signal in the function's uses")
            if signal.keyed != (correlation_key is not None):
                raise ValueError("a correlation_key and Signal(…, keyed=True) require each other")
            request.spec["target"] = signal.name
            request.decode = partial(_decode_signal, signal.name, hints.decoder(signal.payload))
            if correlation_key is not None:
                request.spec["key"] = key_text(correlation_key)
        return Step(self._replay, request)

    def receive_signal[T, R](
        self, name: str, signal: Signal[T, R], **options: Unpack[WaitOptions]
    ) -> Step[ReceivedSignal[T, R]]:
        """Like `wait_for_signal`, but the result has the `payload`, and a `reply` for its sender."""
        if isinstance(signal, Signal) and signal.keyed:
            self._replay.refuse(f"step {name!r}: a keyed signal has no reply; use wait_for_signal")
        step: Step[Any] = self.wait_for_signal(name, signal, **options)
        wait, decode = step._request, step._request.decode
        add_reply = partial(self._reply, wait.key, wait.user_key)
        wait.decode, wait.can_reply = lambda value, path: ReceivedSignal(decode(value, path), add_reply), True
        return step

    def send_signal[T](
        self, name: str, signal: Signal[T, Any], payload: T, *, execution: str, **options: Unpack[SendOptions]
    ) -> Step[Any]:
        """Sends a signal to the execution with this id. `Sends(signal)` must be in `uses`."""
        with self._request("signal", name, options, SendOptions, payload) as request:
            if not isinstance(signal, Signal) or signal.name not in self._uses.lists["sends"]:
                raise ValueError(f"Sends({signal!r}) is not in the function's uses")
            request.spec |= {"target": signal.name, "execution": execution}
        return Step(self._replay, request)

    @overload
    def scope[T](
        self, name: str, body: TakesNothing[Awaitable[T]] | NotLambda, **options: Unpack[RetriedScopeOptions]
    ) -> Step[T]: ...
    @overload
    def scope[P: Plain](
        self, name: str, body: TakesNothing[Awaitable[P]], **options: Unpack[RetriedScopeOptions]
    ) -> Step[P]: ...
    @overload
    def scope[S: Text](
        self, name: str, body: TakesNothing[Awaitable[S]], **options: Unpack[RetriedScopeOptions]
    ) -> Step[str]: ...
    @overload
    def scope[T](
        self, name: str, body: TakesNothing[Awaitable[T]], **options: Unpack[RetriedScopeOptions]
    ) -> Step[Json]: ...
    def scope(self, name: str, body: Callable[..., Any], **options: Unpack[RetriedScopeOptions]) -> Step[Any]:
        """Groups the steps that `body` adds. If it fails, they are compensated. A replay returns its result."""
        settings, final_errors = take_error_classes(options)
        with self._request("scope", name, settings, RetriedScopeOptions) as request:
            request.decode = hints.decoder(hints.output_type(body))
            request.enter = RetriedScope(self._replay, request, body, final_errors).run
            self._note_body(request, body)
        return Step(self._replay, request)

    def race[T](self, name: str, *steps: Step[T], **options: Unpack[BlockOptions]) -> Step[RaceResult[T]]:
        """Ends with the first of `steps` that succeeds or fails. The others are stopped and compensated."""
        with self._request("race", name, options, BlockOptions) as request:
            race = blocks.Race(self._replay, steps)
            request.enter, request.decode = race.run, race.decode
            request.body = [it._request.body for it in steps if it._request.body is not None] or None
            request.has_timer = any(it._request.kind == "sleep" for it in steps)
        return Step(self._replay, request)

    def repeat[T, Out](
        self, name: str, state: T, body: Callable[[T], Awaitable[T | Done[Out]]], **options: Unpack[BlockOptions]
    ) -> Step[Out]:
        """Calls `body` with the state that it last returned, until it returns `Done`. Only one iteration replays."""
        with self._request("repeat", name, options, BlockOptions, state) as request:
            repeat = blocks.Repeat(self._replay, request, body)
            request.enter, request.decode, request.body = repeat.run, repeat.decode, body
        return Step(self._replay, request)

    def publish(self, name: str, value: object, **options: Unpack[NameOptions]) -> Step[None]:
        """Sets the value of the query `name`."""
        with self._request("publish", name, options, NameOptions, value) as request:
            request.decode = lambda value, path: None
        return Step(self._replay, request)

    def set_attributes(self, name: str, values: Mapping[str, object], **options: Unpack[NameOptions]) -> Step[None]:
        """Sets mutable attributes of the execution, in a step called `name`. None clears one."""
        with self._request("attributes", name, options, NameOptions, values) as request:
            request.decode = lambda value, path: None
        return Step(self._replay, request)

    def now(self, **options: Unpack[NameOptions]) -> Step[datetime]:
        """Records and returns the node's time, in UTC."""
        with self._request("value", "now", options, NameOptions) as request:
            pass
        return Step(self._replay, request)

    def random(self, name: str) -> Random:
        """Returns a new generator with the same seed in each replay. It is not suitable for secrets."""
        return Random(self._derive("random", name))

    def uuid(self, name: str) -> UUID:
        """Returns a new UUID that is the same in each replay. It is not suitable for secrets."""
        return UUID(int=self._derive("uuid", name), version=4)

    def continue_as_new(self, input: object) -> NoReturn:
        """Ends this run, and starts the next with an empty history. The function must be the whole workflow.

        If `input` is a function without parameters, it is called for the input once the listeners are idle.
        """
        value = None if blocks.is_function(input) else input
        with self._request("continue_as_new", "continue_as_new", {}, NameOptions, value) as request:
            if request.scope is not self._replay.root:
                raise ValueError("a scope cannot continue as new; return from it first")
        blocks.continue_as_new(self._replay, request, input)
        raise Abort("the function continues as new")

    def _reply(self, wait: str, key: str | None, value: object, options: NameOptions) -> Step[None]:
        """The name derives from the wait's recorded key, so that it stays the same when the wait is renamed."""
        name = f"{name_of(wait)[:58]}_reply"
        with self._request("reply", name, {"key": key, **options}, NameOptions, value) as request:
            request.spec["target"], request.decode = wait, lambda value, path: None
        return Step(self._replay, request)

    def _note_body(self, request: Request, body: Callable[..., Any]) -> None:
        """Without an input or a key, only the captured values tell the steps of a loop apart."""
        request.body = body
        is_anonymous = request.user_key is None and "excerpt" not in request.spec
        if is_anonymous and (values := captured.body_digest(body, self._replay.function.code)):
            request.spec["excerpt"] = journal.CAPTURES + values

    def _derive(self, kind: str, name: str) -> int:
        scope, label = self._replay.current_scope(), f"{kind}({name})"
        return int(digest(f"{self._replay.task.idempotency_key} {scope.key} {label} {scope.count(label)}"), 16)

    @contextmanager
    def _request(
        self, kind: str, name: str, options: Mapping[str, Any], allowed: Any, input: Any = None
    ) -> Iterator[Request]:
        """Builds a request, which the caller completes. An exception of either suspends the function."""
        scope, spec = self._replay.current_scope(), {"kind": kind, "source": source_line()}
        request = Request(scope, name, spec=spec, late=options.get("late"), was=options.get("was"))
        try:
            self._set_names(request)
            request.user_key = None if options.get("key") is None else key_text(options["key"])
            request.input = _encode_input(_attribute_values(input) if kind == "attributes" else input)
            request.spec |= spec_fields(options, allowed, self._uses) | journal.input_fields(request.input)
            self._replay.journal.assign_key(request, scope)
            yield request
            _json.encode(request.spec)
        except Exception as error:  # noqa: BLE001 - a user's types and annotations can raise anything
            self._replay.refuse(f"step {name!r}: {error}")
        if not (scope.is_closed or scope.is_finished or self._replay.is_trial or self._replay.journal.has(request.key)):
            unwinding.stop_if_escaping(self._replay)

    def _set_names(self, request: Request) -> None:
        request.given_name, request.name = request.name, step_id(request.name)
        request.was = request.was and step_id(request.was)
        if retired := self._replay.function._retired & {request.name, request.was}:
            raise ValueError(f"the name {min(retired)} is retired")
        if request.late not in (None, "run", "skip"):
            raise ValueError(f'late is "run" or "skip"; got {request.late!r}')


class _ReplayLogger(logging.LoggerAdapter[logging.Logger]):
    def __init__(self, replay: Replay) -> None:
        task, self._replay = replay.task, replay
        fields = {"workflow": task.workflow, "execution": task.execution_id, "run": task.run}
        super().__init__(logging.getLogger(f"orbit_sdk.function.{replay.function.name}"), fields)

    def isEnabledFor(self, level: int) -> bool:
        scope = SCOPE.get(self._replay.root)
        is_dropped = self._replay.loop.is_silent or self._replay.is_trial or scope.is_closed or scope.is_finished
        return not self._replay.is_replaying and not is_dropped and super().isEnabledFor(level)

    def process(self, message: Any, keywords: Any) -> tuple[Any, Any]:
        return message, keywords | {"extra": {**(self.extra or {}), **(keywords.get("extra") or {})}}


def _decode_signal(name: str, decode: _json.Decoder, value: Any, path: str) -> Any:
    try:
        return decode(value, "payload")
    except Exception as error:  # noqa: BLE001 - the constructor of a user's type can raise anything
        message = f"the signal {name} does not match its type: {error}"
        raise InvalidSignal(InvalidSignal.CODE, message, retryable=False) from None


def _is_final(request: Request, classes: tuple[type[BaseException], ...], error: BaseException) -> bool:
    request.raised = type(error)
    return any(isinstance(it, classes) for it in (error, *_failures._leaves(error, _failures.MAX_DEPTH)))


def _attribute_values(values: object) -> dict[str, object]:
    """A time is in milliseconds since 1970."""
    if not isinstance(values, Mapping):
        raise TypeError(f'the attributes are a dict, such as {{"stage": "paid"}}; got {values!r}')
    return {
        name: round(_times.with_zone(name, value).timestamp() * 1000) if isinstance(value, datetime) else value
        for name, value in values.items()
    }


def _encode_input(input: Any) -> bytes:
    try:
        return _json.encode(input)
    except Exception as error:
        raise ValueError(f"the input is not JSON: {error}") from error


def _ignore_input(body: Callable[[], Any]) -> Callable[[Any], Any]:
    if not inspect.isbuiltin(body) and not _accepts(_annotations.signature(body), 0):
        raise TypeError("the body takes an input; pass it as the third argument")

    async def call(_: Any) -> Any:
        return await body()

    return call if inspect.iscoroutinefunction(body) else lambda _: body()
