"""A deterministic event loop without timers, threads or sockets. Each activation has its own."""

import asyncio
import contextvars
import logging
import zlib
from collections import deque
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, NoReturn

log = logging.getLogger("orbit_sdk")

# Cancelled code can wait again in each `finally`.
CANCEL_ROUNDS = 16

REFUSED_METHODS = {
    "a timer; use ctx.sleep, or the timeout of a step": "call_later call_at",
    # anyio reads the clock before it starts a thread.
    "a clock, timer or thread; use ctx.now, ctx.sleep or ctx.step": "time",
    "a thread; use ctx.step": "run_in_executor",
    "a process or pipe; use ctx.step": "subprocess_exec subprocess_shell connect_read_pipe connect_write_pipe",
    "a socket; use ctx.step": (
        "getaddrinfo getnameinfo create_connection create_server create_unix_connection create_unix_server "
        "create_datagram_endpoint add_reader add_writer sock_connect sock_accept sock_recv sock_recv_into sock_sendall"
    ),
}


class Scope:
    """The running code of a function, scope, race or iteration."""

    def __init__(self, key: str, depth: int = 0, *, late_root: str | None = None) -> None:
        self.key, self.depth, self.late_root = key, depth, late_root
        # True unless the journal has this scope.
        self.is_new = False
        self.is_closed = False
        self.tasks: dict[asyncio.Task[Any], None] = {}
        self.open_steps: dict[str, None] = {}
        # The source line of each step that was created but not yet awaited.
        self.unawaited: dict[str, str] = {}
        self.counts: dict[str, int] = {}

    def count(self, name: str) -> int:
        self.counts[name] = self.counts.get(name, 0) + 1
        return self.counts[name]


SCOPE: contextvars.ContextVar[Scope] = contextvars.ContextVar("orbit_sdk.scope")


class Task(asyncio.Task[Any]):
    """A task with a reproducible hash, because `asyncio.wait` and task groups iterate over sets of tasks."""

    def __init__(self, identity: str, coroutine: Any, **options: Any) -> None:
        self._hash = zlib.crc32(identity.encode())
        super().__init__(coroutine, **options)

    def __hash__(self) -> int:
        return self._hash


if TYPE_CHECKING:
    EventLoop = Any  # The stubs declare every method abstract.
else:
    EventLoop = asyncio.AbstractEventLoop


class Loop(EventLoop):  # type: ignore[misc]
    """Runs callbacks in order. It calls `refuse` with a message when the code attempts I/O."""

    def __init__(self, seed: str, root: Scope, refuse: Callable[[str], NoReturn]) -> None:
        self._seed, self._root, self.refuse = seed, root, refuse
        self._ready: deque[asyncio.Handle] = deque()
        self._closing: list[Scope] = []
        self.runs = 0
        self.is_silent = False

    def run_until_blocked(self) -> None:
        outer = asyncio._get_running_loop()
        asyncio._set_running_loop(self)
        self.runs += 1
        try:
            self._run_ready()
            while self._closing:
                self._cancel_tasks(self._closing.pop())
        finally:
            asyncio._set_running_loop(outer)

    def _run_ready(self) -> None:
        while self._ready:
            if not (handle := self._ready.popleft()).cancelled():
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

    def create_future(self) -> asyncio.Future[Any]:
        return asyncio.Future(loop=self)

    def create_task(self, coroutine: Any, *, name: Any = None, context: Any = None, **_: Any) -> asyncio.Task[Any]:
        context = contextvars.copy_context() if context is None else context
        if SCOPE not in context:
            context.run(SCOPE.set, SCOPE.get(self._root))
        scope = context[SCOPE]
        identity = f"{self._seed} {scope.key} {scope.count('task()')}"
        task = Task(identity, coroutine, loop=self, name=name, context=context)
        scope.tasks[task] = None
        task.add_done_callback(scope.tasks.pop)
        return task

    def call_exception_handler(self, context: dict[str, Any]) -> None:
        if isinstance(error := context.get("exception"), Exception) and not self.is_silent:
            # The garbage collector calls this. In Python 3.11, formatting a traceback there can break `ast.parse`.
            log.warning("in a durable function: %s: %r", context.get("message"), error)

    def is_running(self) -> bool:
        return asyncio._get_running_loop() is self

    def is_closed(self) -> bool:
        return False

    def get_debug(self) -> bool:
        return False

    def get_task_factory(self) -> None:
        return None


def _refusal(reason: str) -> Callable[..., NoReturn]:
    return lambda loop, *_, **__: loop.refuse(f"outside a step, the code uses {reason}")


for _reason, _methods in REFUSED_METHODS.items():
    for _method in _methods.split():
        setattr(Loop, _method, _refusal(_reason))
