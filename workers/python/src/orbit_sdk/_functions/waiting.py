"""The await of a step, with its cancellation, and asyncio's timers."""

import asyncio
import math
from collections.abc import Generator
from typing import TYPE_CHECKING, Any

from . import background
from .journal import BLOCKS, EFFECTS
from .options import MAX_DURATION_MS
from .step import Request, StepFailed, source_line
from .task import Task, current_task

if TYPE_CHECKING:
    from .replay import Replay

TIMER = "asyncio_timer"


def wait_for(replay: Replay, request: Request) -> Generator[Any, Any, Any]:
    scope, request.future = replay.current_scope(), replay.loop.create_future()
    request.task = task = current_task() if replay.loop.is_running() else None
    if task and _take_overdue(task):
        raise asyncio.CancelledError
    if not scope.is_closed and not replay.failure and scope is not request.scope:
        replay.refuse(f"{request} is awaited in another scope; create it in the scope that awaits it")
    start(replay, request)
    try:
        return (yield from request.future.__await__())
    except asyncio.CancelledError:
        if request.key not in replay.open or scope.is_closed:
            raise
        if not (task and replay.results.is_timeout and request.kind in (*EFFECTS, *BLOCKS)):
            replay.cancel(request)
            raise
    return (yield from _time_out(replay, request, task))


def start(replay: Replay, request: Request) -> None:
    scope = replay.current_scope()
    listeners = replay.listeners
    if (scope.has_returned and scope.is_closed) or listeners.has_ended(scope) or listeners.is_too_late(request):
        background.check_too_late(replay, request)
    elif not scope.is_closed and not replay.failure:
        replay.start(request)


def _time_out(replay: Replay, request: Request, task: Task) -> Generator[Any, Any, Any]:
    """Stops a step after a timeout. If it has finished with an effect meanwhile, the code gets its result."""
    request.future = replay.loop.create_future()
    if request.inner:
        replay.unread.stop(request.inner)
    request.cancel_entry = replay.emit_cancel(request)
    replay.decided.add(request.key)
    try:
        value = yield from request.future.__await__()
    except asyncio.CancelledError:
        if request.key in replay.open and not request.scope.is_closed:
            replay.cancel(request)
        raise
    except StepFailed as error:
        if error.code != "STEP_CANCELLED":
            _postpone_cancel(task)
            raise
        raise asyncio.CancelledError from None
    _postpone_cancel(task)
    return value


def _postpone_cancel(task: Task) -> None:
    """The timeout takes effect at the next await, unless the code leaves its block first."""

    def cancel() -> None:
        if _take_overdue(task) and not task.done():
            task.uncancel()
            task.cancel()

    task.is_overdue = True
    task.get_loop().call_soon(cancel)


def _take_overdue(task: Task) -> bool:
    is_overdue, task.is_overdue = task.is_overdue, False
    return is_overdue and task.cancelling() > 0


def start_timer(replay: Replay, seconds: float, is_timeout: bool) -> asyncio.Future[Any]:
    """The sleep step behind `asyncio.sleep`, `timeout` and `wait_for`."""

    def stop(future: asyncio.Future[Any]) -> None:
        if future.cancelled() and request.key in replay.open and not request.scope.is_closed:
            replay.cancel(request)

    if TIMER in replay.function._retired:
        replay.refuse(f"the name {TIMER} is retired; use ctx.sleep")
    ms = math.ceil(min(max(seconds * 1000, 0), MAX_DURATION_MS))
    request = Request(replay.current_scope(), TIMER, spec={"kind": "sleep", "source": source_line(), "ms": ms})
    request.is_timer, request.future = True, replay.loop.create_future()
    request.is_time_limit = is_timeout
    request.task = None if is_timeout else current_task()
    request.future.add_done_callback(stop)
    replay.journal.assign_key(request, request.scope)
    start(replay, request)
    return request.future
