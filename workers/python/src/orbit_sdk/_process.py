"""Keeps handlers from ending the process, and from preventing its end."""

import asyncio
import concurrent.futures.thread
import os
import signal
import threading
from collections.abc import Callable, Coroutine, Iterator
from contextlib import contextmanager, suppress
from typing import Any

from ._context import current_context

# The signal handlers that `handle_signals` has replaced.
_original: dict[signal.Signals, Any] = {}
_forking = threading.local()


@contextmanager
def handle_signals(handler: Callable[..., None]) -> Iterator[None]:
    """Handles SIGTERM and SIGINT, if this is the main thread. Forked children get the original handlers."""
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    for number in (signal.SIGTERM, signal.SIGINT):
        _original[number] = signal.getsignal(number) or signal.SIG_DFL
        signal.signal(number, handler)
    try:
        yield
    finally:
        _restore_handlers()


def _restore_handlers() -> None:
    for number, handler in _original.items():
        signal.signal(number, handler)
    _original.clear()


def _before_fork() -> None:
    # The child would lose a signal that arrives before its handlers are restored.
    _forking.mask = signal.pthread_sigmask(signal.SIG_BLOCK, list(_original))


def _after_fork() -> None:
    signal.pthread_sigmask(signal.SIG_SETMASK, _forking.mask)


def _after_fork_in_child() -> None:
    _restore_handlers()
    _after_fork()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_before_fork, after_in_parent=_after_fork, after_in_child=_after_fork_in_child)


@contextmanager
def contain_exits(loop: asyncio.AbstractEventLoop) -> Iterator[None]:
    """Turns SystemExit and KeyboardInterrupt in a handler's subtasks into errors. asyncio would stop the loop."""
    previous: Any = loop.get_task_factory()

    def create(loop: asyncio.AbstractEventLoop, coroutine: Any, **options: Any) -> Any:
        guarded = _guard(coroutine) if current_context() and asyncio.iscoroutine(coroutine) else coroutine
        task = previous(loop, guarded, **options) if previous else asyncio.Task(guarded, loop=loop, **options)
        if guarded is not coroutine:
            # A task that is cancelled before its first step never starts the inner coroutine.
            task.add_done_callback(lambda _: coroutine.close())
        return task

    loop.set_task_factory(create)
    try:
        yield
    finally:
        if loop.get_task_factory() is create:
            loop.set_task_factory(previous)


async def _guard(coroutine: Coroutine[Any, Any, Any]) -> Any:
    try:
        return await coroutine
    except (SystemExit, KeyboardInterrupt) as error:
        raise RuntimeError("a subtask tried to exit") from error


def abandon_pool_threads() -> None:
    """Lets the interpreter exit although a handler is stuck in `asyncio.to_thread` or a ThreadPoolExecutor.

    Pool threads that a handler starts are daemons, like its own thread. `concurrent.futures` joins them at exit all the
    same, and has no public way to prevent that.
    """
    with suppress(AttributeError):
        joined: Any = concurrent.futures.thread._threads_queues
        for thread in threading.enumerate():
            if thread.daemon:
                joined.pop(thread, None)
