"""The tasks and `gather` futures of a function's loop. They note which code watches or reads them."""

import asyncio
import inspect
import sys
import zlib
from collections.abc import Callable, Generator, Iterator
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from .listeners import Handling
    from .loop import Loop, Scope
    from .wakeups import Place, Wakeup


class Task(asyncio.Task[Any]):
    """A task with a reproducible hash, because `asyncio.wait` and task groups iterate over sets of tasks.

    It also notes which of asyncio's combinators watch it, and whether the code has read its outcome.
    """

    def __init__(self, identity: str, scope: Scope, coroutine: Any, **options: Any) -> None:
        self._hash = zlib.crc32(identity.encode())
        self.identity, self.scope = identity, scope
        self._orbit_loop: Loop = options["loop"]
        self.parent = current_task() if options["loop"].is_running() else None
        self.created_turn = self._orbit_loop.turn
        # For each kind of step, the last turn in which it has begun one, or has created a task that did.
        self.step_turns: dict[str, int] = {}
        # The tasks that have got its result, with the turn in which they did.
        self.readers: dict[Task, int] = {}
        # The signal that it handles.
        self.handling: Handling | None = self.parent.handling if self.parent else None
        # The signal that it was in the middle of when a later one woke it.
        self.interrupted: Handling | None = None
        # Where it was waiting when it took on its signal.
        self.woken_at: Place = ()
        # Set once the handler of a signal has woken it, as it does the consumer of a queue.
        self.wakeup: Wakeup | None = None
        # True if its code takes items from a queue of signals, and if it may hold one or has left some there.
        self.has_source = False
        self.has_items = False
        # The newest signal that it has waited for in the middle of such an item.
        self.item_signal: Handling | None = None
        # The last turn in which it has removed an item from such a queue.
        self.take_turn = 0
        # The consumer that has started it for an item.
        self.consumer: Task | None = self.parent.consumer if self.parent else None
        if self.parent and self.parent.wakeup and not self.parent.is_main_code:
            self.consumer = self.parent
        # True while it waits for a lock or a semaphore.
        self.awaits_lock = False
        # The turn in which it has got one after waiting, or its parent had.
        self.lock_turn: int | None = self.parent.lock_turn if self.parent else None
        # True if it runs the body of its scope.
        self.is_main = scope.counts["task()"] == 1
        # True if it runs the function's body, or that of a block which the main code awaits directly.
        self.is_main_code: bool = self.is_main and (not self.parent or self.parent.is_main_code)
        # The callbacks of the `gather` calls that have it.
        self._gathers: list[Any] = []
        # True once `asyncio.wait` or `as_completed` has it.
        self.is_raced = False
        # True if an `asyncio.wait` has returned without it.
        self.is_loser = False
        # True once `asyncio.wait` has a `gather` around it.
        self.is_in_raced_gather = False
        # True once it, or a block that it awaits, has waited for a signal or a timer.
        self.has_waited = False
        # True if a timeout has cancelled it, but it went on with the result of a step.
        self.is_overdue = False
        # True while an `asyncio.wait` or `as_completed` has it.
        self.is_watched = False
        # True once the code may know that it has finished.
        self.is_read = False
        # True if the code has given it a done-callback. That may do anything, but does not await it.
        self.has_callback = False
        self._is_given_up = False
        # Set if its result is a revocable one of a step. It returns true if it has had the node take that back.
        self.give_back: Callable[[], bool] | None = None
        # After that, this future replaces the outcome. It is cancelled as soon as a waiting task would be.
        self._replacement: asyncio.Future[Any] | None = None
        super().__init__(coroutine, **options)

    def __hash__(self) -> int:
        return self._hash

    def lineage(self) -> Iterator[Task]:
        """This task, and those that have led to it."""
        task: Task | None = self
        while task:
            yield task
            task = task.parent

    @property
    def is_taker(self) -> bool:
        """True if it takes items from a queue of signals, or has done so."""
        return self.has_source or bool(self.take_turn)

    @property
    def has_finished(self) -> bool:
        """Like `done`, but it does not count as reading the outcome."""
        return super().done()

    @property
    def has_lost(self) -> bool:
        """True if an `asyncio.wait` or a failed `gather` has gone on without it."""
        return self.is_loser or any(gather.done() for gather in self.gathers())

    @property
    def is_abandoned(self) -> bool:
        """True if it has lost, and the code does not await it again."""
        if self.is_watched or self.is_read or not self.has_lost:
            return False
        return self.is_in_raced_gather or not self.pending_gathers()

    @property
    def has_value(self) -> bool:
        """True if it has returned something other than None."""
        return getattr(self, "_result", None) is not None

    @property
    def has_unknown_reader(self) -> bool:
        """True if code other than its `readers` may have got its result."""
        return self.has_callback or (not self.readers and (self.is_read or bool(self._gathers)))

    def note_reader(self) -> None:
        """Code that awaits a task after it has cancelled it usually drops the result."""
        if self._orbit_loop.is_running() and not self._is_given_up and (reader := current_task()):
            self.readers.setdefault(reader, self._orbit_loop.turn)

    def pending_gathers(self) -> list[asyncio.Future[Any]]:
        return [it for it in (*self.gathers(), *self.gathers(return_exceptions=True)) if not it.done()]

    def stall_gathers(self) -> None:
        """Keeps the `gather` calls that have counted this task from ending with its outcome."""
        gathers: list[Any] = self.pending_gathers()
        for member in (member for gather in gathers for member in gather._children):
            for callback in self._gathers:
                asyncio.Future.remove_done_callback(member, callback)

    def reopen(self) -> asyncio.Future[Any]:
        """Drops the unread outcome. The task seems to run until the returned future is done."""
        self._log_traceback = False
        self._replacement = self.get_loop().create_future()
        return self._replacement

    def add_done_callback(self, callback: Any, /, **options: Any) -> None:
        module = getattr(callback, "__module__", None)
        if module == "asyncio.tasks":
            if callback.__qualname__.startswith("gather."):
                self._gathers.append(callback)
            if callback.__name__ in ("_on_completion", "_handle_completion"):
                self.is_raced = self.is_watched = True
            # `as_completed` can yield the task itself.
            self.is_read |= callback.__name__ == "_handle_completion"
        elif module == "asyncio.taskgroups" or self.has_finished:
            self.is_read = True
        elif not (str(module).startswith("orbit_sdk.") or isinstance(getattr(callback, "__self__", None), Task)):
            self.has_callback = True
        if self._replacement:
            self._replacement.add_done_callback(lambda _: callback(self), **options)
        else:
            super().add_done_callback(callback, **options)

    def remove_done_callback(self, callback: Any, /) -> int:
        self.is_loser |= self.is_raced and not self.done()
        self._orbit_loop.has_losers |= self.is_loser
        self.is_watched = False
        return super().remove_done_callback(callback)

    def done(self) -> bool:
        is_done = self._replacement.done() if self._replacement else super().done()
        if is_done and (caller := sys._getframe(1)).f_code is asyncio.gather.__code__:
            # `gather` calls the callback of a finished task itself, without `add_done_callback`.
            self._gathers.append(caller.f_locals["_done_callback"])
        else:
            self.is_read |= is_done
        return is_done

    def cancelled(self) -> bool:
        return self._replacement.cancelled() if self._replacement else super().cancelled()

    def result(self) -> Any:
        self.is_read |= not (self.is_in_raced_gather and _is_called_by_combinator())
        value = self._replacement.result() if self._replacement else super().result()
        if not _is_called_by_gather():
            self.note_reader()
        return value

    def exception(self) -> BaseException | None:
        self.is_read |= not _is_called_by_combinator()
        return self._replacement.exception() if self._replacement else super().exception()

    def __await__(self) -> Generator[Any, None, Any]:
        self.is_read = True
        value = yield from (self._replacement.__await__() if self._replacement else super().__await__())
        self.note_reader()
        return value

    def cancel(self, msg: Any = None) -> bool:
        self._is_given_up = True
        if self._orbit_loop.on_cancel and self._orbit_loop.is_running() and not self.has_finished:
            self._orbit_loop.on_cancel(self, sys._getframe(1).f_code)
        # A combinator has already counted the task as finished, so it must be the one that cancels.
        is_counted = self.is_watched or (self._gathers and not _is_called_by_combinator())
        is_unread = super().done() and not (self.is_read or is_counted or self._replacement)
        if is_unread and self.give_back and self.give_back():
            self.reopen()
        if self._replacement:
            self.get_loop().call_soon(self._replacement.cancel, msg)
            return not self._replacement.done()
        # asyncio would count the exception as retrieved. That is right for a single step, which is no longer needed.
        if super().done() and inspect.iscoroutine(self.get_coro()):
            return False
        return super().cancel(msg)

    def gathers(self, *, return_exceptions: bool = False) -> list[asyncio.Future[Any]]:
        """The futures of the `gather` calls that have this task, and this argument."""
        variables = (inspect.getclosurevars(callback).nonlocals for callback in self._gathers)
        return [
            it["outer"] for it in variables if "outer" in it and bool(it.get("return_exceptions")) == return_exceptions
        ]


if TYPE_CHECKING:
    Gather = Any  # The stubs lack this class.
else:
    Gather = asyncio.tasks._GatheringFuture


class WatchedGather(Gather):  # type: ignore[misc]
    """The future of a `gather`. Code that gets its result has read those of its tasks."""

    def _tasks(self) -> Iterator[Task]:
        pending = list(self._children)
        while pending:
            if isinstance(member := pending.pop(), Task):
                yield member
            elif isinstance(member, WatchedGather):
                pending += member._children

    def result(self) -> Any:
        value = super().result()
        for task in () if _is_called_by_gather() else self._tasks():
            task.note_reader()
        return value

    def __await__(self) -> Any:
        yield from super().__await__()
        return WatchedGather.result(self)


class RacedGather(WatchedGather):
    """The future of a `gather` that `asyncio.wait` has. Its tasks win, lose and are read with it."""

    def _note_read(self) -> None:
        for task in self._tasks():
            task.is_read |= task.has_finished or not super().done()

    def add_done_callback(self, callback: Any, /, **options: Any) -> None:
        if getattr(callback, "__name__", None) == "_on_completion":
            for task in self._tasks():
                task.is_raced = task.is_watched = task.is_in_raced_gather = True
        else:
            self._note_read()
        super().add_done_callback(callback, **options)

    def remove_done_callback(self, callback: Any, /) -> Any:
        for task in self._tasks():
            task.is_loser |= not (super().done() and task.has_finished)
            task._orbit_loop.has_losers |= task.is_loser
            task.is_watched = False
        return super().remove_done_callback(callback)

    def done(self) -> Any:
        if super().done() and not sys._getframe(1).f_globals.get("__name__", "").startswith("orbit_sdk."):
            self._note_read()
        return super().done()

    def result(self) -> Any:
        self._note_read()
        return super().result()

    def __await__(self) -> Any:
        self._note_read()
        return super().__await__()


def _is_called_by_combinator() -> bool:
    return sys._getframe(2).f_globals.get("__name__") == "asyncio.tasks"


def _is_called_by_gather() -> bool:
    return sys._getframe(2).f_code.co_qualname == "gather.<locals>._done_callback"


def current_task() -> Task | None:
    task = asyncio.current_task()
    return task if isinstance(task, Task) else None
