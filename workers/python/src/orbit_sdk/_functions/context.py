"""The operations that the code of a function can use."""

import contextvars
import inspect
import logging
import re
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from datetime import datetime
from functools import partial
from random import Random
from typing import Any, NoReturn, TypeVar, Unpack, overload
from uuid import UUID

from .. import _json
from .._context import Context
from .._errors import Failure
from .._gen import worker_pb2 as pb
from .._handler import Handler, _accepts
from . import blocks, hints, journal
from .block_trial import BlockTrial
from .definition import Function
from .finished_blocks import blocks_without_waits, name_path, split_journal
from .loop import SCOPE
from .options import (
    BlockOptions,
    CallOptions,
    Duration,
    NameOptions,
    ScopeOptions,
    SendOptions,
    StepOptions,
    WaitOptions,
    key_text,
    milliseconds,
    spec_fields,
)
from .received import ReceivedSignal
from .replay import Replay
from .step import Abort, Done, RaceResult, Request, Step, source_line
from .targets import In, Out, R, Signal, Target
from .trials import Trials

T = TypeVar("T")
Body = Callable[[In], Out] | Callable[[In, Context], Out]

NAME = re.compile("[a-z_][a-z0-9_]{0,63}")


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
    def step(self, name: str, body: Callable[[], Awaitable[Out]], **options: Unpack[StepOptions]) -> Step[Out]: ...
    @overload
    def step(self, name: str, body: Callable[[], Out], **options: Unpack[StepOptions]) -> Step[Out]: ...
    @overload
    def step(
        self, name: str, body: Body[In, Awaitable[Out]], input: In, **options: Unpack[StepOptions]
    ) -> Step[Out]: ...
    @overload
    def step(self, name: str, body: Body[In, Out], input: In, **options: Unpack[StepOptions]) -> Step[Out]: ...
    def step(self, name: str, body: Callable[..., Any], input: Any = ..., **options: Unpack[StepOptions]) -> Step[Any]:
        """Runs `body` in this worker, like a task handler. The result is decoded as its return annotation."""
        with self._request("inline", name, options, StepOptions, None if input is ... else input) as request:
            if not callable(body):
                raise TypeError(f"the body must be a function, without a call; got {type(body).__name__}")
            request.decode = hints.decoder(hints.output_type(body))
            function = _ignore_input(body) if input is ... else body
            request.handler = Handler(function, self._replay.function._options, hints.decoder)
        return Step(self._replay, request)

    @overload
    def call(self, name: str, target: Target[In, Out], input: In, **options: Unpack[CallOptions]) -> Step[Out]: ...
    @overload
    def call(
        self, name: str, target: Body[In, Awaitable[Out]], input: In, **options: Unpack[CallOptions]
    ) -> Step[Out]: ...
    @overload
    def call(self, name: str, target: Body[In, Out], input: In, **options: Unpack[CallOptions]) -> Step[Out]: ...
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

    def wait_for_signal(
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
            request.spec["target"], request.decode = signal.name, hints.decoder(signal.payload)
            if correlation_key is not None:
                request.spec["key"] = key_text(correlation_key)
        return Step(self._replay, request)

    def receive_signal(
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

    def send_signal(
        self, name: str, signal: Signal[T, Any], payload: T, *, execution: str, **options: Unpack[SendOptions]
    ) -> Step[Any]:
        """Sends a signal to the execution with this id. `Sends(signal)` must be in `uses`."""
        with self._request("signal", name, options, SendOptions, payload) as request:
            if not isinstance(signal, Signal) or signal.name not in self._uses.lists["sends"]:
                raise ValueError(f"Sends({signal!r}) is not in the function's uses")
            request.spec |= {"target": signal.name, "execution": execution}
        return Step(self._replay, request)

    def scope(self, name: str, body: Callable[[], Awaitable[T]], **options: Unpack[ScopeOptions]) -> Step[T]:
        """Groups the steps that `body` adds. If it fails, they are compensated. A replay returns its result."""
        with self._request("scope", name, options, ScopeOptions) as request:
            request.decode = hints.decoder(hints.output_type(body))
            request.enter = partial(blocks.run_body, self._replay, body)
        return Step(self._replay, request)

    def race(self, name: str, *steps: Step[T], **options: Unpack[BlockOptions]) -> Step[RaceResult[T]]:
        """Ends with the first of `steps` that succeeds or fails. The others are stopped and compensated."""
        with self._request("race", name, options, BlockOptions) as request:
            race = blocks.Race(self._replay, steps)
            request.enter, request.decode = race.run, race.decode
        return Step(self._replay, request)

    def repeat(
        self, name: str, state: T, body: Callable[[T], Awaitable[T | Done[Out]]], **options: Unpack[BlockOptions]
    ) -> Step[Out]:
        """Calls `body` with the state that it last returned, until it returns `Done`. Only one iteration replays."""
        with self._request("repeat", name, options, BlockOptions, state) as request:
            repeat = blocks.Repeat(self._replay, request, body)
            request.enter, request.decode = repeat.run, repeat.decode
        return Step(self._replay, request)

    def publish(self, name: str, value: object, **options: Unpack[NameOptions]) -> Step[None]:
        """Sets the value of the query `name`."""
        with self._request("publish", name, options, NameOptions, value) as request:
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
        """Ends this run, and starts the next with an empty history. The function must be the whole workflow."""
        with self._request("continue_as_new", "continue_as_new", {}, NameOptions, input) as request:
            if request.scope is not self._replay.root:
                raise ValueError("a scope cannot continue as new; return from it first")
        if not request.scope.is_closed:
            blocks.check_awaited(self._replay, request.scope)
            self._replay.journal.unrequested.pop(request.key, None)
        spec = _json.encode(request.spec)
        self._replay.end(
            request.scope, pb.FunctionEntry(action="add", step=request.key, spec=spec, payload=request.input)
        )
        raise Abort("the function continues as new")

    def _reply(self, wait: str, key: str | None, value: object, options: NameOptions) -> Step[None]:
        """The name derives from the wait's recorded key, so that it stays the same when the wait is renamed."""
        name = f"{journal.name_of(wait)[:58]}_reply"
        with self._request("reply", name, {"key": key, **options}, NameOptions, value) as request:
            request.spec["target"], request.decode = wait, lambda value, path: None
        return Step(self._replay, request)

    def _derive(self, kind: str, name: str) -> int:
        scope, label = self._replay.current_scope(), f"{kind}({name})"
        return int(journal.digest(f"{self._replay.task.idempotency_key} {scope.key} {label} {scope.count(label)}"), 16)

    @contextmanager
    def _request(
        self, kind: str, name: str, options: Mapping[str, Any], allowed: Any, input: Any = None
    ) -> Iterator[Request]:
        """Builds a request, which the caller completes. An exception of either suspends the function."""
        scope, spec = self._replay.current_scope(), {"kind": kind, "source": source_line()}
        request = Request(scope, name, spec=spec, late=options.get("late"), was=options.get("was"))
        try:
            self._check_names(request)
            request.user_key = None if options.get("key") is None else key_text(options["key"])
            request.input = _encode_input(input)
            request.spec |= spec_fields(options, allowed, self._uses) | journal.input_fields(request.input)
            self._replay.journal.assign_key(request, scope)
            yield request
            _json.encode(request.spec)
        except Exception as error:  # noqa: BLE001 - a user's types and annotations can raise anything
            self._replay.refuse(f"step {name!r}: {error}")

    def _check_names(self, request: Request) -> None:
        for name in (request.name, request.was or request.name):
            if not isinstance(name, str) or not NAME.fullmatch(name):
                raise ValueError(f"a name must match {NAME.pattern}; pass a variable part as key=")
            if name in self._replay.function._retired:
                raise ValueError(f"the name {name} is retired")
        if request.late not in (None, "run", "skip"):
            raise ValueError(f'late is "run" or "skip"; got {request.late!r}')


class _ReplayLogger(logging.LoggerAdapter[logging.Logger]):
    def __init__(self, replay: Replay) -> None:
        task, self._replay = replay.task, replay
        fields = {"workflow": task.workflow, "execution": task.execution_id, "run": task.run}
        super().__init__(logging.getLogger(f"orbit_sdk.function.{replay.function.name}"), fields)

    def isEnabledFor(self, level: int) -> bool:
        is_dropped = self._replay.is_trial or SCOPE.get(self._replay.root).is_closed
        return not self._replay.is_replaying and not is_dropped and super().isEnabledFor(level)

    def process(self, message: Any, keywords: Any) -> tuple[Any, Any]:
        return message, keywords | {"extra": {**(self.extra or {}), **(keywords.get("extra") or {})}}


def begin(
    function: Function[Any, Any], task: pb.Task, steps: Sequence[pb.FunctionStep], *, is_sampled: bool = False
) -> Replay:
    """Returns a replay of these recorded steps. Its first `advance` starts the code."""
    steps, inner = split_journal(steps)
    replay = Replay(function, task, steps, Trials(partial(begin, function, task, steps), len(steps)))
    if function._retired:
        harmless = blocks_without_waits(inner)
        replay.journal.retired_waits.discard(lambda key: name_path(key) in harmless)

    def verify_blocks() -> None:
        with closing(BlockTrial(function, task, steps, inner, is_sampled=is_sampled)) as trial:
            _spawn_code(trial)
            trial.verify(replay)

    replay.verify_blocks = verify_blocks if inner else None
    _spawn_code(replay)
    return replay


def _spawn_code(replay: Replay) -> None:
    function, task = replay.function, replay.task

    async def main() -> Any:
        try:
            input = function._decode(_json.parse(task.input), "input")
        except ValueError as error:
            if replay.is_replaying:
                replay.fail(f"the code no longer accepts the execution's input: {error}", "FUNCTION_DIVERGED")
            raise Failure("INVALID_INPUT", str(error)) from None
        return await function.code(input, FunctionContext(replay))

    replay.spawn(replay.root, partial(blocks.run_body, replay, main), contextvars.Context())


def _encode_input(input: Any) -> bytes:
    try:
        return _json.encode(input)
    except Exception as error:
        raise ValueError(f"the input is not JSON: {error}") from error


def _ignore_input(body: Callable[[], Any]) -> Callable[[Any], Any]:
    if not inspect.isbuiltin(body) and not _accepts(inspect.signature(body), 0):
        raise TypeError("the body takes an input; pass it as the third argument")

    async def call(_: Any) -> Any:
        return await body()

    return call if inspect.iscoroutinefunction(body) else lambda _: body()
