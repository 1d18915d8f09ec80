"""A deterministic event loop without a clock, threads or sockets. Each activation has its own."""

import asyncio
import contextvars
import logging
import sys
from collections import deque
from collections.abc import Callable, Iterator
from functools import cached_property
from types import CodeType
from typing import TYPE_CHECKING, Any, NoReturn

from .captured import Snapshot
from .outer_writes import may_write_outside, plainly_writes_outside
from .task import Gather, RacedGather, Task, WatchedGather, current_task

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
        # True if its result has arrived, or for a race that of a block in it. Its code still gets the earlier results.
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


def _task_of(handle: Any) -> Task | None:
    task = getattr(handle._callback, "__self__", None)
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
        # In each turn, the code runs until it is blocked.
        self.turn = 0
        # True once a task has lost an `asyncio.wait`, or a `gather` has failed.
        self.has_losers = False
        self.is_silent = False
        # Called before a task begins or continues.
        self.on_resume: Callable[[Task], None] | None = None
        # Called before a task is cancelled, with the code that cancels it.
        self.on_cancel: Callable[[Task, CodeType], None] | None = None

    @property
    def is_blocked(self) -> bool:
        return not (self._ready or self.is_running())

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
                if type(future) is WatchedGather:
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
        task.is_read |= task.has_callback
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
        elif caller.f_code is Gather.__init__.__code__:
            caller.f_locals["self"].__class__ = WatchedGather
        return False

    def get_task_factory(self) -> None:
        return None


def _refusal(reason: str) -> Callable[..., NoReturn]:
    return lambda loop, *_, **__: loop.refuse(f"outside a step, the code uses {reason}")


for _reason, _methods in REFUSED_METHODS.items():
    for _method in _methods.split():
        setattr(Loop, _method, _refusal(_reason))
