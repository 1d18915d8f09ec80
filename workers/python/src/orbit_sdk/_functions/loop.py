"""A deterministic event loop without a clock, threads or sockets. Each activation has its own."""

import asyncio
import contextvars
import inspect
import logging
import sys
import zlib
from collections import deque
from collections.abc import Callable, Generator, Iterator
from functools import cached_property
from typing import TYPE_CHECKING, Any, NoReturn

from .captured import Snapshot
from .outer_writes import may_write_outside, plainly_writes_outside

if TYPE_CHECKING:
    from .listeners import Handling
    from .unfinished import Place

log = logging.getLogger("orbit_sdk")

# Cancelled code can wait again in each `finally`.
CANCEL_ROUNDS = 16

LOCK_WAITS = (asyncio.Lock.acquire.__code__, asyncio.Semaphore.acquire.__code__)

REFUSED_METHODS = {
    "a thread; use ctx.step": "run_in_executor",
    "a process or pipe; use ctx.step": "subprocess_exec subprocess_shell connect_read_pipe connect_write_pipe",
    "a socket; use ctx.step": (
        "getaddrinfo getnameinfo create_connection create_server create_unix_connection create_unix_server "
        "create_datagram_endpoint add_reader add_writer sock_connect sock_accept sock_recv sock_recv_into sock_sendall"
    ),
}


class Scope:
    """The running code of a function, scope, race or iteration."""

    def __init__(
        self, key: str, kind: str = "function", parent: Scope | None = None, *, late_root: str | None = None
    ) -> None:
        self.key, self.kind, self.parent, self.late_root = key, kind, parent, late_root
        self.depth: int = parent.depth + 1 if parent else 0
        # True unless the journal has this scope.
        self.is_new = False
        # True if the journal has its result, or that of a block around it. Its code then adds nothing.
        self.is_finished = False
        # True if its result has arrived. Its code still gets the earlier results.
        self.has_result = False
        self.is_closed = False
        # True if the code has closed it by returning or by continuing as new.
        self.has_returned = False
        # True if it has failed other than by a cancel. The node then returns none of its signals.
        self.has_failed = False
        # True if a block in it has returned after it stored a signal.
        self.has_stored = False
        # True if it has only started waits and sleeps.
        self.only_waits = True
        # For a scope or iteration, the outer state when its body began.
        self.snapshot: Snapshot | None = None
        # For a scope or iteration, its code.
        self.body: object = None
        self.tasks: dict[Task, None] = {}
        self.open_steps: dict[str, None] = {}
        # The keys of its waits whose signals a loser has given back to the buffer.
        self.given_back: set[str] = set()
        # The source line of each step that was created but not yet awaited.
        self.unawaited: dict[str, str] = {}
        self.counts: dict[str, int] = {}

    @property
    def is_over(self) -> bool:
        """True if the node has ended it or a block around it, as for the loser of a race. A replay skips its code."""
        return any(it.has_result for it in self.chain())

    @cached_property
    def may_collect(self) -> bool:
        """True for a block whose body may change an outer variable."""
        return may_write_outside(self.body)

    @cached_property
    def collects(self) -> bool:
        """True if it plainly does. Only then does a signal that it keeps count as handled, and is no open item."""
        return plainly_writes_outside(self.body)

    def chain(self) -> Iterator[Scope]:
        """This scope, and those around it."""
        scope: Scope | None = self
        while scope:
            yield scope
            scope = scope.parent

    def count(self, name: str) -> int:
        self.counts[name] = self.counts.get(name, 0) + 1
        return self.counts[name]


SCOPE: contextvars.ContextVar[Scope] = contextvars.ContextVar("orbit_sdk.scope")


class Task(asyncio.Task[Any]):
    """A task with a reproducible hash, because `asyncio.wait` and task groups iterate over sets of tasks.

    It also notes which of asyncio's combinators watch it, and whether the code has read its outcome.
    """

    def __init__(self, identity: str, scope: Scope, coroutine: Any, **options: Any) -> None:
        self._hash = zlib.crc32(identity.encode())
        self.identity, self.scope = identity, scope
        self._orbit_loop: Loop = options["loop"]
        self.parent = current_task() if options["loop"].is_running() else None
        # The signal that it handles.
        self.handling: Handling | None = self.parent.handling if self.parent else None
        # The signal that it was in the middle of when a later one woke it.
        self.interrupted: Handling | None = None
        # Where it was waiting when it took on its signal.
        self.woken_at: Place = ()
        # True while it waits for a lock or a semaphore.
        self.awaits_lock = False
        # The turn in which it has got one after waiting, or its parent had.
        self.lock_turn: int | None = self.parent.lock_turn if self.parent else None
        # True if it runs the body of its scope.
        self.is_main = scope.counts["task()"] == 1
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
    def has_unread_value(self) -> bool:
        return self.has_value and not (self.is_read or self.is_watched or self._gathers)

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
        elif module != __name__:
            self.is_read = True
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
        return self._replacement.result() if self._replacement else super().result()

    def exception(self) -> BaseException | None:
        self.is_read |= not _is_called_by_combinator()
        return self._replacement.exception() if self._replacement else super().exception()

    def __await__(self) -> Generator[Any, None, Any]:
        self.is_read = True
        return self._replacement.__await__() if self._replacement else super().__await__()

    def cancel(self, msg: Any = None) -> bool:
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


class RacedGather(Gather):  # type: ignore[misc]
    """The future of a `gather` that `asyncio.wait` has. Its tasks win, lose and are read with it."""

    def _tasks(self) -> Iterator[Task]:
        pending = list(self._children)
        while pending:
            if isinstance(member := pending.pop(), Task):
                yield member
            elif type(member) in (Gather, RacedGather):
                pending += member._children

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


def _task_of(handle: Any) -> Task | None:
    task = getattr(handle._callback, "__self__", None)
    return task if isinstance(task, Task) else None


def current_task() -> Task | None:
    task = asyncio.current_task()
    return task if isinstance(task, Task) else None


if TYPE_CHECKING:
    EventLoop = Any  # The stubs declare every method abstract.
else:
    EventLoop = asyncio.AbstractEventLoop


class Loop(EventLoop):  # type: ignore[misc]
    """Runs callbacks in order. It calls `refuse` with a message when the code attempts I/O.

    `start_timer` takes seconds and whether they are a timeout, and returns a future that is done after them.
    """

    def __init__(
        self,
        seed: str,
        root: Scope,
        refuse: Callable[[str], NoReturn],
        start_timer: Callable[[float, bool], asyncio.Future[Any]],
    ) -> None:
        self._seed, self._root, self.refuse, self._start_timer = seed, root, refuse, start_timer
        self._timers: dict[int, asyncio.Future[Any]] = {}
        # The tasks that have raised an exception.
        self.failed_tasks: list[Task] = []
        self._ready: deque[asyncio.Handle] = deque()
        self._closing: list[Scope] = []
        self.runs = 0
        # True once a task has lost an `asyncio.wait`, or a `gather` has failed.
        self.has_losers = False
        self.is_silent = False
        # Called before a task begins or continues.
        self.on_resume: Callable[[Task], None] | None = None

    def ready_tasks(self) -> Iterator[Task]:
        return (task for handle in self._ready if (task := _task_of(handle)) is not None)

    def run_until_blocked(self) -> None:
        outer = asyncio._get_running_loop()
        # A thread has only one current task, whatever its loop.
        if caller := asyncio.current_task(outer) if outer else None:
            asyncio._leave_task(caller.get_loop(), caller)
        asyncio._set_running_loop(self)
        self.runs += 1
        try:
            self._run_ready()
            while self._closing:
                self._cancel_tasks(self._closing.pop())
        finally:
            asyncio._set_running_loop(outer)
            if caller:
                asyncio._enter_task(caller.get_loop(), caller)

    def _run_ready(self) -> None:
        while self._ready:
            if not (handle := self._ready.popleft()).cancelled():
                if self.on_resume and (task := _task_of(handle)) is not None:
                    self.on_resume(task)
                handle._run()

    def _cancel_tasks(self, scope: Scope) -> None:
        for _ in range(CANCEL_ROUNDS):
            if not scope.tasks:
                return
            for task in list(scope.tasks):
                task.cancel()
            self._run_ready()

    def close_scope(self, scope: Scope) -> None:
        """Cancels the scope's tasks as soon as all code is blocked."""
        scope.is_closed = True
        self._closing.append(scope)

    def call_soon(self, callback: Any, *arguments: Any, context: Any = None) -> asyncio.Handle:
        self._ready.append(handle := asyncio.Handle(callback, arguments, self, context))
        return handle

    def call_soon_threadsafe(self, callback: Any, *arguments: Any, context: Any = None) -> asyncio.Handle:
        if not self.is_running():
            self.refuse("another thread wakes the code; use ctx.step")
        return self.call_soon(callback, *arguments, context=context)

    def time(self) -> float:
        """Always 0, so that asyncio's own deadlines are delays. Older anyio reads the clock before it starts a thread."""
        self._require_asyncio("a clock, timer or thread; use ctx.now, ctx.sleep or ctx.step")
        return 0.0

    def call_later(self, delay: float, callback: Any, *arguments: Any, context: Any = None) -> asyncio.TimerHandle:
        self._require_asyncio("a timer; use ctx.sleep, or the timeout of a step")
        handle = asyncio.TimerHandle(delay, callback, arguments, self, context)
        is_timeout = sys._getframe(1).f_code is not asyncio.sleep.__code__

        def start() -> None:
            self._timers[id(handle)] = timer = self._start_timer(delay, is_timeout)
            timer.add_done_callback(fire)

        def fire(timer: asyncio.Future[Any]) -> None:
            if not self._timers.pop(id(handle), None):
                return
            # After an edit, the record can be that of another timer, which was cancelled.
            if timer.exception():
                start()
            else:
                handle._run()

        start()
        return handle

    call_at = call_later

    def _timer_handle_cancelled(self, handle: asyncio.TimerHandle) -> None:
        if timer := self._timers.pop(id(handle), None):
            timer.cancel()

    def _require_asyncio(self, usage: str) -> None:
        if not sys._getframe(2).f_globals.get("__name__", "").startswith("asyncio."):
            self.refuse(f"outside a step, the code uses {usage}")

    def create_future(self) -> asyncio.Future[Any]:
        # Only here does `asyncio.wait` meet the loop before it watches its arguments.
        caller = sys._getframe(1)
        if caller.f_code.co_name == "_wait" and caller.f_globals.get("__name__") == "asyncio.tasks":
            for future in caller.f_locals["fs"]:
                if type(future) is Gather:
                    future.__class__ = RacedGather
        elif caller.f_code in LOCK_WAITS and (task := current_task()):
            task.awaits_lock = True
        return asyncio.Future(loop=self)

    def create_task(self, coroutine: Any, *, name: Any = None, context: Any = None, **_: Any) -> asyncio.Task[Any]:
        """Ignores `eager_start`: a task must be in its scope before it runs."""
        context = contextvars.copy_context() if context is None else context
        if SCOPE not in context:
            context.run(SCOPE.set, SCOPE.get(self._root))
        scope = context[SCOPE]
        identity = f"{self._seed} {scope.key} {scope.count('task()')}"
        task = Task(identity, scope, coroutine, loop=self, name=name, context=context)
        scope.tasks[task] = None
        task.add_done_callback(self._on_task_end)
        return task

    def _on_task_end(self, task: Task) -> None:
        del task.scope.tasks[task]
        self.has_losers |= bool(task._gathers and task._exception)
        if task._log_traceback and (not task.scope.is_closed or (task.scope.has_returned and not task.cancelling())):
            self.failed_tasks.append(task)

    def call_exception_handler(self, context: dict[str, Any]) -> None:
        if isinstance(error := context.get("exception"), Exception) and not self.is_silent:
            # The garbage collector can call this at any point, so it formats no traceback.
            log.warning("in a durable function: %s: %r", context.get("message"), error)

    def is_running(self) -> bool:
        return asyncio._get_running_loop() is self

    def is_closed(self) -> bool:
        return False

    def get_debug(self) -> bool:
        # Each new future calls this. Since anyio 4.17, its thread pool meets the loop only here before it starts a job.
        caller = sys._getframe(1)
        if caller.f_code.co_name == "submit" and caller.f_globals.get("__name__", "").startswith("anyio."):
            self.refuse("outside a step, the code uses a thread; use ctx.step")
        return False

    def get_task_factory(self) -> None:
        return None


def _refusal(reason: str) -> Callable[..., NoReturn]:
    return lambda loop, *_, **__: loop.refuse(f"outside a step, the code uses {reason}")


for _reason, _methods in REFUSED_METHODS.items():
    for _method in _methods.split():
        setattr(Loop, _method, _refusal(_reason))
