"""The client for code without asyncio."""

import asyncio
import functools
import threading
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Sequence
from concurrent.futures import Future
from pathlib import Path
from typing import Any, Concatenate, Self, Unpack, overload

from ._blobs.transfer import Blobs
from ._client import Client
from ._execution import Execution
from ._functions import detached
from ._functions.targets import Signal
from ._interceptor import Interceptor
from ._reply import ReplyOptions
from ._rpc import ThreadedChannel
from ._schedule import Schedule
from ._start import StartOptions
from ._stub import Stub
from ._times import to_seconds
from ._transport import Addresses, Tls, Token


class LoopThread:
    """An event loop for blocking callers. It starts with the first call, so a server may fork before that."""

    def __init__(self, clean_up: Callable[[], Awaitable[None]]) -> None:
        self._clean_up = clean_up
        self._lock = threading.Lock()
        self._loop: asyncio.AbstractEventLoop | None = None
        self._closing = asyncio.Event()
        self._thread = threading.Thread()
        self._closed = False

    def run[T](self, start: Callable[[], Awaitable[T]]) -> T:
        future = self.submit(start)
        try:
            return future.result()
        finally:
            future.cancel()  # After a KeyboardInterrupt.

    def submit[T](self, start: Callable[[], Awaitable[T]]) -> Future[T]:
        async def work() -> T:
            return await start()

        with self._lock:
            if self._closed:
                raise RuntimeError("the client is closed")
            if self._loop is None:
                self._loop = asyncio.new_event_loop()
                self._thread = threading.Thread(target=self._serve, name="orbit-client", daemon=True)
                self._thread.start()
            elif not self._thread.is_alive():
                raise RuntimeError("the client was used before this process forked; create one in each process")
            return asyncio.run_coroutine_threadsafe(work(), self._loop)

    def close(self) -> None:
        with self._lock:
            running, self._closed = self._thread.is_alive() and not self._closed, True
        if running and self._loop:
            self._loop.call_soon_threadsafe(self._closing.set)
            self._thread.join()

    def _serve(self) -> None:
        async def serve() -> None:
            await self._closing.wait()
            for task in asyncio.all_tasks() - {asyncio.current_task()}:
                task.cancel()
            await self._clean_up()

        with asyncio.Runner(loop_factory=lambda: self._loop or asyncio.new_event_loop()) as runner:
            runner.run(serve())


def _blocking[**P, T](method: Callable[Concatenate[Any, P], Awaitable[T]]) -> Callable[Concatenate[Any, P], T]:
    @functools.wraps(method)
    def call(self: Any, /, *arguments: P.args, **options: P.kwargs) -> T:
        loop: LoopThread = self._loop
        return loop.run(lambda: method(self._async, *arguments, **options))

    return call


def _starting[**P](
    method: Callable[Concatenate[Any, P], Awaitable[Execution]],
) -> Callable[Concatenate[Any, P], SyncExecution]:
    @functools.wraps(method)
    def call(self: Any, /, *arguments: P.args, **options: P.kwargs) -> SyncExecution:
        return SyncExecution(self._loop, _blocking(method)(self, *arguments, **options))

    return call


def _iterating[**P, T](
    method: Callable[Concatenate[Any, P], AsyncIterator[T]],
) -> Callable[Concatenate[Any, P], Iterator[T]]:
    @functools.wraps(method)
    def call(self: Any, /, *arguments: P.args, **options: P.kwargs) -> Iterator[T]:
        items = method(self._async, *arguments, **options)
        while (item := self._loop.run(lambda: anext(items, None))) is not None:
            yield item

    return call


class SyncClient:
    """`Client` with blocking methods. Threads can share one. Its interceptors run in a background thread."""

    def __init__(
        self,
        address: Addresses = "127.0.0.1:7401",
        *,
        tls: Tls | None = None,
        token: Token = None,
        token_file: str | Path | None = None,
        retry_for: float = 30,
        interceptors: Sequence[Interceptor] = (),
        blobs: Blobs | None = None,
    ) -> None:
        self._async = Client(
            address,
            tls=tls,
            token=token,
            token_file=token_file,
            retry_for=retry_for,
            interceptors=interceptors,
            blobs=blobs,
        )
        self._async._rpc.channel_type = ThreadedChannel
        self._loop = LoopThread(self._async.close)
        self.stub = Stub(self._async._rpc, lambda call: self._loop.run(lambda: call))

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Closes the connections. Open requests raise `concurrent.futures.CancelledError`."""
        self._loop.close()

    def execution(self, id: str) -> SyncExecution:
        """Returns the handle of an existing execution, without a request."""
        return SyncExecution(self._loop, self._async.execution(id))

    def schedule(self, id: str) -> SyncSchedule:
        """Returns the handle of a new or existing schedule, without a request."""
        return SyncSchedule(self._loop, self._async.schedule(id))

    @overload
    def start_and_wait[T](
        self, workflow: str, input: Any, type: type[T], *, timeout: float | None = None, **options: Unpack[StartOptions]
    ) -> T: ...
    @overload
    def start_and_wait(
        self,
        workflow: str,
        input: Any = None,
        type: Any = Any,
        *,
        timeout: float | None = None,
        **options: Unpack[StartOptions],
    ) -> Any: ...
    def start_and_wait(self, *arguments: Any, **options: Any) -> Any:
        """Starts an execution and returns its output. Raises `ExecutionFailed`, or `TimeoutError` after `timeout`."""
        return self._loop.run(lambda: self._async.start_and_wait(*arguments, **options))

    def _start_for_step(self, *arguments: Any) -> bool:
        return self._loop.run(lambda: detached.send(self._async, *arguments))

    deploy = _blocking(Client.deploy)
    start = _starting(Client.start)
    signal_with_start = _starting(Client.signal_with_start)
    signal_by_key = _blocking(Client.signal_by_key)
    complete_deferred = _blocking(Client.complete_deferred)
    fail_deferred = _blocking(Client.fail_deferred)
    list_executions = _iterating(Client.list_executions)
    list_page = _blocking(Client.list_page)
    count_executions = _blocking(Client.count_executions)
    read_changes = _blocking(Client.read_changes)
    follow_changes = _iterating(Client.follow_changes)
    list_schedules = _iterating(Client.list_schedules)


class SyncSchedule:
    """`Schedule` with blocking methods."""

    def __init__(self, loop: LoopThread, schedule: Schedule) -> None:
        self._loop, self._async, self.id = loop, schedule, schedule.id

    def __repr__(self) -> str:
        return f"SyncSchedule({self.id!r})"

    create = _blocking(Schedule.create)
    state = _blocking(Schedule.state)
    update = _blocking(Schedule.update)
    delete = _blocking(Schedule.delete)
    pause = _blocking(Schedule.pause)
    resume = _blocking(Schedule.resume)
    trigger = _starting(Schedule.trigger)
    backfill = _blocking(Schedule.backfill)


class SyncExecution:
    """`Execution` with blocking methods."""

    def __init__(self, loop: LoopThread, execution: Execution) -> None:
        self._loop, self._async = loop, execution
        self.id, self.created = execution.id, execution.created

    def __repr__(self) -> str:
        return f"SyncExecution({self.id!r})"

    state = _blocking(Execution.state)
    signal = _blocking(Execution.signal)
    cancel = _blocking(Execution.cancel)
    pause = _blocking(Execution.pause)
    resume = _blocking(Execution.resume)
    redrive = _blocking(Execution.redrive)
    delete = _blocking(Execution.delete)
    history = _iterating(Execution.history)
    stream = _iterating(Execution.stream)
    runs = _iterating(Execution.runs)
    units = _iterating(Execution.units)

    @overload
    def signal_and_wait[T, R](self, signal: Signal[T, R], payload: T = ..., **options: Unpack[ReplyOptions]) -> R: ...
    @overload
    def signal_and_wait(self, signal: str, payload: Any = None, **options: Unpack[ReplyOptions]) -> Any: ...
    def signal_and_wait(self, signal: Any, payload: Any = None, **options: Unpack[ReplyOptions]) -> Any:
        """Sends a signal and returns its reply. Raises `SignalUnanswered` or `ReplyTimeout`."""
        return self._loop.run(lambda: self._async.signal_and_wait(signal, payload, **options))

    @overload
    def query[T](self, name: str, type: type[T], *, wait: float = 0) -> T | None: ...
    @overload
    def query(self, name: str, type: Any = Any, *, wait: float = 0) -> Any: ...
    def query(self, name: str, type: Any = Any, *, wait: float = 0) -> Any:
        """Evaluates a query. Returns None if it has no value within `wait` seconds (at most 300)."""
        return self._loop.run(lambda: self._async.query(name, type, wait=wait))

    @overload
    def result[T](self, type: type[T], *, timeout: float | None = None) -> T: ...
    @overload
    def result(self, type: Any = Any, *, timeout: float | None = None) -> Any: ...
    def result(self, type: Any = Any, *, timeout: float | None = None) -> Any:
        """Returns the output of the last run. Raises `ExecutionFailed`, or `TimeoutError` after `timeout` seconds."""
        seconds = None if timeout is None else to_seconds("timeout", timeout)
        return self._loop.run(lambda: self._async._result_within(type, seconds))
