"""Starts the task of each scope, and finds the work and the exceptions of tasks that nobody awaits."""

import contextvars
import logging
import traceback
from collections.abc import Awaitable, Callable, Iterator
from contextlib import suppress
from typing import TYPE_CHECKING, Any

from .. import _failures, _json
from .._errors import Failure
from .._gen import worker_pb2 as pb
from .._handler import Handler, Options
from .journal import EFFECTS
from .loop import SCOPE, Scope
from .names import digest, name_of
from .step import UNKNOWN_LINE, Request, StepFailed, source_line
from .task import Task

if TYPE_CHECKING:
    from .replay import Replay

log = logging.getLogger("orbit_sdk")

# A task at one of these steps is about to act. `value` is a clock reading.
WORK = (*EFFECTS, "value")
WAITS = ("await", "sleep", "sleep_until")
LISTING = "unhandled_failure"


def spawn(
    replay: Replay, scope: Scope, code: Callable[[Scope], Awaitable[None]], variables: contextvars.Context
) -> None:
    async def run() -> None:
        try:
            if not scope.is_closed or scope.has_returned:
                await code(scope)
        except BaseException as error:  # noqa: BLE001 - even SystemExit fails only the activation
            # Outside the loop, this is the garbage collector.
            if replay.loop.is_running() and not (
                scope.is_closed or replay.failure or replay.needs_restart or replay.listeners.has_ended(scope)
            ):
                replay.on_bug(error)

    variables.run(SCOPE.set, scope)
    replay.loop.create_task(run(), context=variables)


def note_start(replay: Replay, request: Request) -> None:
    request.turn = replay.turn
    replay.listeners.note_start(request)
    replay.losers.note_start()
    replay.log.note_start(request)
    replay.pending.note_start(request)
    replay.stopped_loops.note_start(request)
    waiting = request if request.kind in WAITS else None
    while waiting:
        if waiting.task:
            waiting.task.has_waited = True
        waiting = replay.open.get(waiting.scope.key)


def _only_waits(replay: Replay, request: Request) -> bool:
    if request.inner:
        return all(_only_waits(replay, replay.open[key]) for key in request.inner.open_steps)
    return request.kind in WAITS


def check_finished(replay: Replay, scope: Scope) -> None:
    """The scope returns, which stops its open steps. Fails the activation if the code still needs one of them."""
    scope.has_returned = True
    for request in (replay.open[key] for key in scope.open_steps):
        if replay.listeners.is_busy(request, scope) or any(task.cancelling() for task in _lineage(request.task)):
            continue
        is_in_background = request.turn < replay.turn and _is_listener(request.task)
        if _has_lost(request.task) or is_in_background or is_poll_with_new_lock(replay, request.task):
            if not _only_waits(replay, request):
                message = "%s of execution %s is still open when %s ends, so it is stopped"
                log.warning(message, request, replay.task.execution_id, scope.key)
        elif request.inner and not request.inner.is_closed:
            check_finished(replay, request.inner)
        elif request.kind in WORK and request.name != LISTING:
            replay.fail(_describe_unfinished(request))


def check_too_late(replay: Replay, request: Request) -> None:
    """A task requests this step after its scope has returned."""
    lineage = list(_lineage(request.task))
    # A task that is cancelled itself is cleaning up. Otherwise its creator is about to cancel it.
    is_unwanted = any(task.cancelling() for task in lineage) and not lineage[0].cancelling()
    if is_unwanted or _has_lost(request.task) or request.scope.is_over or is_poll_with_new_lock(replay, request.task):
        return
    if request.kind in WORK:
        replay.fail(_describe_unfinished(request))
    elif request.enter:
        # Its first steps show whether the block has work, or only listens.
        inner = Scope(request.key, request.kind, request.scope)
        inner.has_returned = True
        replay.loop.close_scope(inner)
        spawn(replay, inner, request.enter, request.variables)


def _describe_unfinished(request: Request) -> str:
    return f"{request} is not awaited, so it would not finish; await or cancel its task"


def _lineage(task: Task | None) -> Iterator[Task]:
    """A task, and the running tasks of its scope that have led to it."""
    while task and not task.done():
        yield task
        task = task.parent if task.parent and task.parent.scope is task.scope else None


def _has_lost(task: Task | None) -> bool:
    """True if the code has gone on with the result or the exception of a competitor."""
    return any(it.is_raced or any(gather.done() for gather in it.gathers()) for it in _lineage(task))


def _is_listener(task: Task | None) -> bool:
    """A return stops a background task at a wait. So it also stops it between two waits, or timing would decide."""
    return any(it.has_waited and not it.is_main for it in _lineage(task))


def is_poll_with_new_lock(replay: Replay, task: Task | None) -> bool:
    """A handler can end the scope and pass its lock to a poll in one turn. Timing must not decide that either."""
    return task is not None and task.lock_turn == replay.turn and _is_listener(task)


class FailedTasks:
    """The code may still await a task that has failed, so only the end of its scope makes that a mistake.

    While the function only waits, a suspended inline step lists it as a problem, until the code awaits the task.
    """

    def __init__(self, replay: Replay) -> None:
        self._replay = replay
        recorded = {key: step for key, step in replay.journal.internal.items() if name_of(key) == LISTING}
        self._open = {key for key, step in recorded.items() if not step.seq}
        self._ended = recorded.keys() - self._open

    def review(self) -> None:
        """Runs when the code is blocked."""
        replay, failed = self._replay, self._unhandled()
        for key, (task, error) in failed.items():
            if task.scope.has_returned:
                replay.fail(_describe_failure(error))
            else:
                # The code that has called `asyncio.wait` gets the task when that returns.
                self._list(self._listing(key, _line_of(error), _describe_failure(error)), may_add=not task.is_raced)
        for key in sorted(self._open - failed.keys()):
            self._open.remove(key)
            self._ended.add(key)
            if key in replay.open:
                replay.forget(replay.open[key])
            if not replay.root.is_closed:
                replay.emit(pb.FunctionEntry(action="cancel", step=key), replay.root)

    def receive(self, result: pb.FunctionStep) -> None:
        if result.step in self._open:
            self._open.remove(result.step)
            self._ended.add(result.step)

    def describe_first(self) -> str | None:
        return next((_describe_failure(error) for _, error in self._unhandled().values()), None)

    def _unhandled(self) -> dict[str, tuple[Task, Exception]]:
        loop, path = self._replay.loop, self._replay.root.key
        errors = ((task, _unhandled_error(task)) for task in loop.failed_tasks)
        found = {f"{path}.{LISTING}@u{digest(task.identity)}": (task, error) for task, error in errors if error}
        loop.failed_tasks = [task for task, _ in found.values()]
        return found

    def _list(self, listing: Request, *, may_add: bool) -> None:
        replay, key = self._replay, listing.key
        # A test runs no body.
        if may_add and key not in self._open | self._ended and not (replay.is_mocked or self._is_busy()):
            self._open.add(key)
            replay.emit(pb.FunctionEntry(action="add", step=key, spec=_json.encode(listing.spec)), replay.root)
        if key in self._open and key not in replay.open and not replay.root.is_closed:
            replay.open[key] = listing
            replay.root.open_steps[key] = None
            replay.undispatched.add(key)

    def _is_busy(self) -> bool:
        return any(it.kind in WORK and it.name != LISTING for it in self._replay.open.values())

    def _listing(self, key: str, source: str, message: str) -> Request:
        def fail(_: object) -> None:
            raise Failure("UNHANDLED_FAILURE", message, retryable=False)

        spec = {"kind": "inline", "source": source, "suspend": True}
        return Request(self._replay.root, LISTING, key, spec, handler=Handler(fail, Options()))


def _unhandled_error(task: Task) -> Exception | None:
    error = task._exception
    is_retrieved = not any(future._log_traceback for future in (task, *task.gathers()))
    if is_retrieved or task.is_loser or task.gathers(return_exceptions=True) or not isinstance(error, Exception):
        return None
    if task.scope.is_closed and not task.scope.has_returned:
        return None
    # After `asyncio.wait`, the end of a wait is often all that the code wants to know.
    expected = ("STEP_CANCELLED", "AWAIT_TIMEOUT") if task.is_raced else ("STEP_CANCELLED",)
    return None if isinstance(error, StepFailed) and error.code in expected else error


def _describe_failure(error: Exception) -> str:
    if isinstance(error, StepFailed):
        subject = f"the failure {error.code} of {error.step}"
    else:
        subject = _failures.unhandled(error, stack_trace=False).message
    return f"the code never handles {subject}, in a task at {_line_of(error)}; await the task, or catch the error in it"


def _line_of(error: Exception) -> str:
    if isinstance(error, StepFailed):
        return error._source
    lines = [source_line(frame) for frame, _ in traceback.walk_tb(error.__traceback__)]
    return next((line for line in reversed(lines) if line != UNKNOWN_LINE), UNKNOWN_LINE)


def describe_foreign_wait(replay: Replay) -> str:
    """Names the line at which the innermost open scope is blocked."""
    scope = next((request.inner for request in reversed(replay.open.values()) if request.inner), replay.root)
    line = UNKNOWN_LINE
    for task in scope.tasks:
        coroutine: Any = task.get_coro()
        with suppress(AttributeError):  # The chain ends with a future.
            while True:
                line = found if (found := source_line(coroutine.cr_frame)) != UNKNOWN_LINE else line
                coroutine = coroutine.cr_await
    return f"the code waits for something that is not a step, at {line}; use ctx.step"
