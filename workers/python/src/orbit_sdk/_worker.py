"""The worker's configuration and life cycle."""

import asyncio
import logging
import math
import socket
import threading
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager, suppress
from datetime import timedelta
from functools import partial
from pathlib import Path
from typing import Any

from . import _process
from ._blobs.transfer import Blobs, check_option
from ._completion_tokens import CompletionTokens
from ._connection import Connection
from ._executor import Executor
from ._functions.context import FunctionContext
from ._functions.definition import Attribute, Function, Use, Uses
from ._functions.replay import IDLE_SECONDS
from ._functions.runner import Parking, Runner
from ._gen import worker_pb2 as pb
from ._handler import Handler, Options
from ._interceptor import Interceptor
from ._session import Session
from ._sync_client import SyncClient
from ._transport import Addresses, Tls, Token, Transport
from .events import Event, FunctionReplayed

log = logging.getLogger("orbit_sdk")


MAX_SLOTS = 10_000
MAX_IDLE_FUNCTIONS = 10_000
TICK_SECONDS = 0.05
CLEAN_UP_SECONDS = 2


class Worker:
    """Runs up to `slots` tasks at a time, and reconnects without interrupting them. A worker runs only once.

    `address` is `host:port`, several of them, or a function that returns the next one to try. `id` defaults to the host
    name. With a `session_file`, the tasks of a crashed process are redelivered as soon as it restarts. `on_event` is
    called from several threads and must not block. `token_file` is read for each connection. With `stack_traces`, the
    details of an UNHANDLED_ERROR hold the stack trace, which everyone who can read the execution sees. `blobs` keeps
    large and binary fields outside Orbit. An idle function leaves the memory after `park_after` seconds, or when there
    are more than `max_idle_functions`.
    """

    def __init__(
        self,
        address: Addresses = "127.0.0.1:7401",
        *,
        id: str | None = None,
        slots: int = 8,
        tls: Tls | None = None,
        token: Token = None,
        token_file: str | Path | None = None,
        session_file: str | Path | None = None,
        on_event: Callable[[Event], object] | None = None,
        on_replay: Callable[[FunctionReplayed], object] | None = None,
        interceptors: Sequence[Interceptor] = (),
        stack_traces: bool = True,
        blobs: Blobs | None = None,
        park_after: timedelta | float = IDLE_SECONDS,
        max_idle_functions: int = 1000,
    ) -> None:
        seconds = park_after.total_seconds() if isinstance(park_after, timedelta) else park_after
        if not isinstance(seconds, int | float) or not seconds >= 0:
            raise ValueError(f"park_after must be a timedelta or seconds, from 0 up; got {park_after!r}")
        if not isinstance(max_idle_functions, int) or not 0 <= max_idle_functions <= MAX_IDLE_FUNCTIONS:
            raise ValueError(f"max_idle_functions must be from 0 to {MAX_IDLE_FUNCTIONS}; got {max_idle_functions!r}")
        if not isinstance(slots, int) or not 1 <= slots <= MAX_SLOTS:
            raise ValueError(f"slots must be an integer from 1 to {MAX_SLOTS}; got {slots!r}")
        self._transport = Transport(address, tls, token, token_file, random_start=True)
        self.__completion_tokens = CompletionTokens(Transport(address, tls, token, token_file, random_start=True))
        self._options = Options(tuple(interceptors), stack_traces, check_option(blobs))
        self.__parking = Parking(seconds, max_idle_functions)
        self.__connect = partial(SyncClient, address, tls=tls, token=token, token_file=token_file)
        self._id = socket.gethostname() if id is None else id
        self._slots, self._on_event, self.__on_replay = slots, on_event, on_replay
        self._session_file = Path(session_file) if session_file else None
        self._session = Session(slots)
        self._handlers: dict[tuple[str, str], Handler] = {}
        self._functions: dict[tuple[str, str], Function[Any, Any]] = {}
        self._started = False
        self._stopped_at = math.inf

    def task[F: Callable[..., Any]](self, name: str, version: str = "1.0.0") -> Callable[[F], F]:
        """Registers the decorated function, which takes `(input)` or `(input, ctx)`, and returns it unchanged."""
        if not isinstance(name, str) or not name:
            raise TypeError('a task needs a name, as in @worker.task("payments.charge")')

        def register(function: F) -> F:
            if self._started:
                raise RuntimeError("register all tasks before the worker starts")
            if (name, version) in self._handlers:
                raise ValueError(f"{name}@{version} already has a handler")
            self._handlers[name, version] = Handler(function, self._options)
            return function

        return register

    def function[In, Out](
        self,
        name: str,
        version: str = "1.0.0",
        *,
        uses: Sequence[Use] = (),
        retired: Sequence[str] = (),
        also_serves: Sequence[str] = (),
        stable_keys: bool = False,
        retain_open_items: bool = False,
        attributes: Mapping[str, Attribute] | None = None,
        expected_failures: Sequence[str] = (),
    ) -> Callable[[Callable[[In, FunctionContext], Awaitable[Out]]], Function[In, Out]]:
        """Registers the decorated `async def`, which takes `(input, ctx)`, as a durable function.

        `uses` lists its tasks, compensations, children and signals. `retired` names the steps that were removed from
        the code. `also_serves` lists older versions whose executions this code continues. The other keywords set
        the document's fields of their names.
        """
        if not isinstance(name, str) or not name:
            raise TypeError('a function needs a name, as in @worker.function("order")')
        if isinstance(expected_failures, str):
            raise TypeError("expected_failures is a list of error codes")

        def register(code: Callable[[In, FunctionContext], Awaitable[Out]]) -> Function[In, Out]:
            if self._started:
                raise RuntimeError("register all functions before the worker starts")
            function = Function(code, name, version, Uses(uses, self._handlers), retired, also_serves, self._options)
            function._flags = {"stable_keys": bool(stable_keys), "retain_open_items": bool(retain_open_items)}
            function._attributes, function._expected_failures = dict(attributes or {}), sorted(set(expected_failures))
            if taken := self._functions.keys() & function._contracts:
                raise ValueError(f"{name}@{min(taken)[1]} already has a function")
            self._functions |= dict.fromkeys(function._contracts, function)
            return function

        return register

    def run(self, grace: float = 30) -> None:
        """Works until SIGTERM, SIGINT or `stop`, then gives running tasks `grace` seconds. A second signal ends that.

        Raises `OrbitError` if a node refuses the worker permanently.
        """
        self._begin(grace)
        loop, finished = asyncio.new_event_loop(), asyncio.Event()

        def run_loop() -> None:
            with asyncio.Runner(loop_factory=lambda: loop), _process.contain_exits(loop):
                waiting = loop.create_task(finished.wait())
                while not finished.is_set():
                    # A handler's callback can exit, stop the loop or cancel all its tasks.
                    with suppress(SystemExit, KeyboardInterrupt, RuntimeError, asyncio.CancelledError):
                        loop.run_until_complete(waiting)
                    waiting = loop.create_task(finished.wait()) if waiting.cancelled() else waiting

        # In a daemon thread, a stuck coroutine cannot outlast the grace period.
        thread = threading.Thread(target=run_loop, name="orbit-event-loop", daemon=True)
        try:
            with _process.handle_signals(self._on_signal):
                thread.start()
                self._supervise(loop, grace)
        finally:
            loop.call_soon_threadsafe(finished.set)
            thread.join(0 if self._session.running else CLEAN_UP_SECONDS)
            if thread.is_alive() or self._session.tokens():
                _process.abandon_pool_threads()

    async def serve(self, grace: float = 30) -> None:
        """Like `run`, but on the current event loop and without signal handlers. Cancelling it calls `stop`."""
        self._begin(grace)
        await self._serve(grace)

    @asynccontextmanager
    async def running(self, grace: float = 30) -> AsyncIterator[asyncio.Task[None]]:
        """Serves in the background for the length of an `async with` block, and then shuts down gracefully.

        It yields the serving task, which ends early only if the worker fails, as when a node refuses it. That error is
        logged at once, and raised at the end of the block.
        """

        async def serve() -> None:
            try:
                await self._serve(grace)
            except Exception as error:
                log.error("the worker has stopped: %s", error)
                raise

        self._begin(grace)
        task = asyncio.create_task(serve(), name="orbit-worker")
        try:
            yield task
        finally:
            self.stop()
            await task

    async def _serve(self, grace: float) -> None:
        loop, thread = asyncio.get_running_loop(), ThreadPoolExecutor(1, "orbit-supervisor")
        with _process.contain_exits(loop):
            supervisor = loop.run_in_executor(thread, self._supervise, loop, grace)
            thread.shutdown(wait=False)
            try:
                await asyncio.shield(supervisor)
            except asyncio.CancelledError:
                self.stop()
                await supervisor
                raise

    def stop(self) -> None:
        """Begins a graceful shutdown. Safe to call from any thread or signal handler."""
        self._session.stopping = True
        self._stopped_at = min(self._stopped_at, time.monotonic())

    def _on_signal(self, *_: object) -> None:
        if self._session.stopping:
            self._stopped_at = -math.inf
        self.stop()

    def _copy(self, address: str) -> Worker:
        copy = Worker(address, id=self._id, slots=self._slots, on_event=self._on_event)
        copy._options, copy._handlers = self._options, dict(self._handlers)
        copy._functions, copy.__parking = dict(self._functions), self.__parking
        return copy

    def _begin(self, grace: float) -> None:
        self._check(grace)
        self._started = True

    def _check(self, grace: float) -> None:
        if not self._handlers and not self._functions:
            raise ValueError("the worker has no tasks; register one with @worker.task")
        if not grace >= 0:
            raise ValueError(f"grace must be zero or more seconds; got {grace!r}")
        if self._started:
            raise RuntimeError("a worker runs only once; create another")

    def _hello(self) -> pb.RegisterRequest:
        from . import __version__

        served = [*self._handlers, *self._functions]
        contracts = [pb.TaskContract(task_name=name, contract_version=version) for name, version in served]
        sdk = f"orbit-sdk-python/{__version__}"
        return pb.RegisterRequest(worker_id=self._id, runtime="python", sdk=sdk, contracts=contracts, slots=self._slots)

    def _supervise(self, loop: asyncio.AbstractEventLoop, grace: float) -> None:
        session = self._session
        executor = Executor(self._handlers, session, loop, self._emit, self.__completion_tokens)
        client = self.__connect(blobs=self._options.blobs)  # It connects when `ctx.start` first uses it.
        runner = Runner(
            self._functions,
            session,
            executor.start,
            self.__emit_replay,
            has_tasks=bool(self._handlers),
            parking=self.__parking,
            start_execution=client._start_for_step,
        )
        connection = Connection(self._transport, self._hello(), session, self._session_file, runner.start, self._emit)
        connection.start()
        try:
            while connection.is_alive() and time.monotonic() - self._stopped_at < grace:
                if session.stopping and not session.tokens():
                    break
                session.cancel_overdue()
                executor.stop_cancelled_waiters()
                connection.check_silence()
                executor.check_loop()
                runner.tick()
                time.sleep(TICK_SECONDS)
        finally:
            # The stream closes first. Unfinished tasks then report nothing, and return with the same attempt number.
            session.stopping = True
            connection.close()
            if abandoned := len(session.tokens()):
                log.warning("stopping with %d unfinished or unacknowledged tasks; Orbit will redeliver them", abandoned)
            session.cancel_all()
            executor.stop_cancelled_waiters()
            deadline = time.monotonic() + CLEAN_UP_SECONDS
            while session.running and time.monotonic() < deadline:
                time.sleep(TICK_SECONDS)
            executor.close()
            runner.close()
            client.close()
        if connection.error:
            raise connection.error
        connection.unregister()

    def _emit(self, event: Event) -> None:
        if self._on_event:
            try:
                self._on_event(event)
            except BaseException:
                log.exception("the on_event hook raised an exception")

    def __emit_replay(self, replay: FunctionReplayed) -> None:
        if self.__on_replay:
            try:
                self.__on_replay(replay)
            except BaseException:
                log.exception("the on_replay hook raised an exception")
