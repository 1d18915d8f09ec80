"""The code that runs inside a function, scope, race or repeat."""

import inspect
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from types import UnionType
from typing import Any, TypeGuard, Union, get_args, get_origin

from .. import _failures, _json, _messages
from .._errors import Failure
from .._gen import worker_pb2 as pb
from . import background, captured, hints, journal, waiting
from .loop import Scope
from .replay import Replay
from .step import Abort, Done, InvalidSignal, RaceResult, Request, Step, StepFailed


async def run_body(replay: Replay, body: Callable[[], Awaitable[Any]], scope: Scope) -> None:
    """Ends the scope with the body's result or failure. Any other exception is a bug, and is passed on."""
    try:
        value = await body()
    except Exception as error:
        if (failure := _failures.as_failure(error)) is None:
            raise
        # A sender's mistake must not compensate anything.
        if isinstance(failure, InvalidSignal) and not (scope.is_closed or (scope.kind == "scope" and scope.only_waits)):
            replay.fail(failure.describe_uncaught())
        replay.end(scope, fail_entry(scope, failure))
        return
    finish(replay, scope, partial(_return_entry, replay, scope, value))


def finish(replay: Replay, scope: Scope, entry: Callable[[], pb.FunctionEntry | None], *, is_now: bool = True) -> None:
    """Ends the scope as soon as its listeners are idle. Without `is_now`, that is not before the code is blocked."""
    if replay.listeners.begin_end(scope, entry):
        check_awaited(replay, scope)
        if is_now and not replay.listeners.is_about_to_act(scope):
            replay.listeners.end_if_idle(scope)


def _return_entry(replay: Replay, scope: Scope, value: Any) -> pb.FunctionEntry | None:
    try:
        return pb.FunctionEntry(action="return", step=scope.key, payload=_json.encode(value))
    except Exception as error:  # noqa: BLE001 - the serialiser of a user's type can raise anything
        replay.fail(f"the result of {scope.key} is not JSON: {error}")
        return None


def is_function(input: object) -> TypeGuard[Callable[[], object]]:
    """False for a value that merely has a `__call__`."""
    return inspect.isroutine(input) or isinstance(input, partial)


def continue_as_new(replay: Replay, request: Request, input: object) -> None:
    turn = replay.turn
    may_be_stale = not (is_function(input) or input is None or replay.is_trial)
    listeners = [it.get_coro() for it in replay.listeners.handlers()] if may_be_stale else []
    state = captured.snapshot_beside(input, listeners, replay.function.code) if listeners else None

    def entry() -> pb.FunctionEntry | None:
        # A signal that has only set a variable is listed instead.
        if state and (replay.turn > turn or not replay.pending.has_recent_signal) and state.has_changed():
            replay.fail(
                f"continue_as_new at {request.spec['source']} took its input before a listener had finished and "
                "changed a variable, so the next run could lack that change; pass a function, as in "
                "ctx.continue_as_new(lambda: balance), which is called when the listeners are idle"
            )
            return None
        try:
            value = input() if is_function(input) else input
        except (Exception, Abort) as error:  # noqa: BLE001 - it is the user's code
            replay.on_bug(error)
            return None
        if not (returned := _return_entry(replay, request.scope, value)):
            return None
        spec = {name: value for name, value in request.spec.items() if name not in ("digest", "excerpt")}
        spec |= journal.input_fields(returned.payload)
        return pb.FunctionEntry(action="add", step=request.key, spec=_json.encode(spec), payload=returned.payload)

    if not request.scope.is_closed:
        replay.journal.unrequested.pop(request.key, None)
        replay.pending.note_start(request)
    # The tasks that a signal has just woken may yet change the input.
    finish(replay, request.scope, entry, is_now=not replay.pending.has_recent_signal)


def check_awaited(replay: Replay, scope: Scope) -> None:
    if not (scope.is_finished or scope.is_over):
        for key, source in scope.unawaited.items():
            replay.fail(f"step {key} at {source} is never awaited")
        if not replay.is_trial:
            background.check_finished(replay, scope)


def fail_entry(scope: Scope, failure: Failure) -> pb.FunctionEntry:
    entry = pb.FunctionEntry(action="fail", step=scope.key)
    if isinstance(failure, StepFailed) and failure.step and not isinstance(failure, InvalidSignal):
        entry.cause = failure.step
        return entry
    fail = _messages.result("", failure).fail
    entry.error_code, entry.error_message = fail.error_code, fail.error_message
    if fail.details:
        entry.payload = fail.details
    return entry


class Race:
    """The contestants are direct steps of the race, so the engine chooses the winner without a worker."""

    def __init__(self, replay: Replay, steps: Sequence[Step[Any]]) -> None:
        if not steps or not all(isinstance(step, Step) for step in steps):
            raise TypeError("a race takes one or more ctx operations, without await; wrap other code in ctx.scope")
        self._replay, self._requests = replay, [step._take() for step in steps]
        if len({request.name for request in self._requests}) < len(steps):
            raise ValueError("the steps of a race need different names")
        if any(request.can_reply for request in self._requests):
            raise ValueError("no reply can follow a race; give receive_signal a timeout, or reply inside a ctx.scope")
        if any(request.late for request in self._requests):
            raise ValueError("a step of a race cannot be late; a new one joins the open races by itself")

    async def run(self, scope: Scope) -> None:
        for request in self._requests:
            self._replay.journal.assign_key(request, scope)
            waiting.start(self._replay, request)

    def decode(self, output: Any, path: str) -> RaceResult[Any]:
        names = {request.was: request for request in self._requests} | {it.name: it for it in self._requests}
        if (winner := names.get(output["winner"])) is None:
            return RaceResult(output["winner"], output["value"])
        return RaceResult(winner.given_name, winner.decode(output["value"], path))


class Repeat:
    """Runs one iteration after another, beginning with the result of the last finished one."""

    def __init__(self, replay: Replay, request: Request, body: Callable[[Any], Awaitable[Any]]) -> None:
        self._replay, self._request, self._body = replay, request, body
        self._decode_state = hints.decoder(hints.input_type(body))
        output = hints.output_type(body)
        options = get_args(output) if get_origin(output) in (Union, UnionType) else (output,)
        self._decode_result = hints.decoder(next((get_args(it)[0] for it in options if get_origin(it) is Done), Any))

    async def run(self, scope: Scope) -> None:
        number = self._next_iteration(scope.key, 0)
        output = {"done": False, "value": _json.parse(self._request.input)}
        spec = {"kind": "iteration", "source": self._request.spec["source"]}
        while not output["done"]:
            enter = partial(self._enter, output["value"])
            request = Request(scope, self._request.name, f"{scope.key}#{number}", spec, enter=enter, body=self._body)
            output, number = await Step(self._replay, request), self._next_iteration(scope.key, number)
        self._replay.expect_result(scope)

    def _next_iteration(self, repeat: str, previous: int) -> int:
        if entered := self._replay.entered:
            return entered.next_iteration(repeat, previous)
        return previous + 1 if previous else self._replay.journal.finished_iterations.get(repeat, 1)

    async def _enter(self, state: Any, scope: Scope) -> None:
        self._replay.watch(scope, self._body)
        await run_body(self._replay, partial(self._iterate, state), scope)

    async def _iterate(self, state: Any) -> dict[str, Any]:
        value = await self._body(self._decode_state(state, "state"))
        return {"done": True, "value": value.value} if isinstance(value, Done) else {"done": False, "value": value}

    def decode(self, output: Any, path: str) -> Any:
        return self._decode_result(output["value"], path)
