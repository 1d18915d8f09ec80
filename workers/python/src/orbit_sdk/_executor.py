"""Runs handlers: coroutines on an event loop, and plain functions in threads."""

import asyncio
import contextvars
import logging
import queue
import threading
import time
from collections import deque
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from datetime import UTC, datetime
from functools import partial

from . import _json, _messages
from ._completion_tokens import CompletionTokens
from ._context import Context, Deferral
from ._errors import Failure
from ._handler import Handler, Outcome, Output
from ._session import Job, Session
from .events import Event, TaskFinished, TaskStarted

log = logging.getLogger("orbit_sdk")

BLOCKED_LOOP_SECONDS = 2

Start = Callable[[], Awaitable[Outcome]]


class DaemonPool:
    """Threads that start on demand. Unlike with ThreadPoolExecutor, a stuck one cannot keep the process alive."""

    def __init__(self, size: int) -> None:
        self._size, self._threads = size, 0
        self._calls: queue.SimpleQueue[Callable[[], None] | None] = queue.SimpleQueue()
        self._idle = threading.Semaphore(0)
        self._lock = threading.Lock()

    def submit(self, call: Callable[[], None]) -> None:
        self._calls.put(call)
        with self._lock:
            if self._threads < self._size and not self._idle.acquire(blocking=False):
                self._threads += 1
                threading.Thread(target=self._work, name="orbit-handler", daemon=True).start()

    def close(self) -> None:
        for _ in range(self._threads):
            self._calls.put(None)

    def _work(self) -> None:
        while call := self._calls.get():
            contextvars.Context().run(call)
            self._idle.release()


class Executor:
    """Starts each job once a slot is free and no other job with its idempotency key is running."""

    def __init__(
        self,
        handlers: Mapping[tuple[str, str], Handler],
        session: Session,
        loop: asyncio.AbstractEventLoop,
        emit: Callable[[Event], None],
        tokens: CompletionTokens,
    ) -> None:
        self._tokens = tokens
        self._handlers, self._session, self._loop, self._emit = handlers, session, loop, emit
        self._pool = DaemonPool(session.free_slots)
        # The loop holds only weak references to its tasks.
        self._tasks: set[asyncio.Task[None]] = set()
        self._probed_at: float | None = None
        self._reported: set[str] = set()
        # For the idempotency key of each running job, the jobs that wait for its end.
        self._waiting: dict[str, list[Job]] = {}
        # Only the inline steps of functions can make the jobs outnumber the slots.
        self._free_slots = session.free_slots
        self._queued: deque[Job] = deque()
        self._lock = threading.Lock()

    def start(self, jobs: list[Job]) -> None:
        for job in jobs:
            self._emit(TaskStarted(job.task.task_name, self._session.free_slots))
        self._launch([job for job in jobs if self._admit(job)])

    def stop_cancelled_waiters(self) -> None:
        cancelled = []
        with self._lock:
            for jobs in self._waiting.values():
                for job in [job for job in jobs if job.cancelled.is_set()]:
                    jobs.remove(job)
                    cancelled.append(job)
        for job in cancelled:
            self._report(job, Failure("STOPPED", "an earlier attempt was still running in this worker", unknown=True))

    def _admit(self, job: Job) -> bool:
        key = _key(job)
        with self._lock:
            if key not in self._waiting:
                self._waiting[key] = []
                return True
            self._waiting[key].append(job)
        log.warning("%s of execution %s waits for an earlier attempt to end", job.task.step_id, job.task.execution_id)
        return False

    def _launch(self, jobs: list[Job]) -> None:
        with self._lock:
            self._queued += jobs
            jobs = [self._queued.popleft() for _ in range(min(self._free_slots, len(self._queued)))]
            self._free_slots -= len(jobs)
        coroutines: list[tuple[Job, Start]] = []
        for job in jobs:
            name, version = job.task.task_name, job.task.contract_version
            handler = job.handler or self._handlers.get((name, version))
            if handler is None:
                self._finish(job, Failure("NO_HANDLER", f"this worker has no handler for {name}@{version}"))
            elif handler.needs_loop:
                start = partial(handler.call_async, job.task.input, self._context(job), self._pool.submit)
                coroutines.append((job, start))
            else:
                self._pool.submit(partial(self._run, job, handler))
        if coroutines:
            self._schedule(coroutines)

    def close(self) -> None:
        self._pool.close()
        self._tokens.close()
        with suppress(RuntimeError):  # The loop is closed.
            self._loop.call_soon_threadsafe(self._abandon_tasks)

    def _abandon_tasks(self) -> None:
        """Keeps `asyncio.run` from waiting for handlers that ignore their cancellation."""
        for task in self._tasks:
            task.cancel()
            asyncio._unregister_task(task)

    def check_loop(self) -> None:
        """Warns once for each handler that blocks the event loop."""
        if (probed_at := self._probed_at) is None:
            self._probed_at = time.monotonic()
            self._loop.call_soon_threadsafe(self._answer_probe)
        elif time.monotonic() - probed_at > BLOCKED_LOOP_SECONDS:
            task = asyncio.current_task(self._loop)
            if task and task in self._tasks and (name := task.get_name()) not in self._reported:
                self._reported.add(name)
                log.warning("the handler of %s blocks the event loop; make it a plain def to run it in a thread", name)

    def _answer_probe(self) -> None:
        self._probed_at = None

    def _schedule(self, coroutines: list[tuple[Job, Start]], variables: contextvars.Context | None = None) -> None:
        with suppress(RuntimeError):  # The worker has stopped, and its loop is closed.
            self._loop.call_soon_threadsafe(self._spawn, coroutines, context=variables or contextvars.Context())

    def _spawn(self, coroutines: list[tuple[Job, Start]]) -> None:
        for job, start in coroutines:
            task = self._loop.create_task(self._run_async(job, start), name=job.task.task_name)
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)

    def _run(self, job: Job, handler: Handler) -> None:
        job.started, context = time.monotonic(), self._context(job)
        if isinstance(outcome := handler.call(job.task.input, context), Output | Failure):
            self._finish(job, outcome)
        else:
            self._schedule([(job, partial(handler.resume, outcome, context))], contextvars.copy_context())

    async def _run_async(self, job: Job, start: Start) -> None:
        job.started = job.started or time.monotonic()
        # Set here, because a task that is cancelled before its first step would report nothing.
        if task := asyncio.current_task():
            job.interrupt = partial(self._loop.call_soon_threadsafe, task.cancel)
        self._finish(job, await start())

    def _finish(self, job: Job, outcome: Outcome) -> None:
        job.seconds = time.monotonic() - job.started if job.started else 0
        with self._lock:
            self._free_slots += 1
            waiting = self._waiting.pop(key := _key(job))
            if waiting:
                self._waiting[key] = waiting[1:]
        self._report(job, outcome)
        self._launch(waiting[:1])

    def _report(self, job: Job, outcome: Outcome) -> None:
        code = self._session.finish(job, _messages.result(job.task.token, outcome))
        self._emit(TaskFinished(job.task.task_name, self._session.free_slots, time.monotonic() - job.arrived, code))

    def _context(self, job: Job) -> Context:
        task, deadline, details = job.task, None, None
        if task.HasField("deadline_ms"):
            with suppress(ValueError, OverflowError):  # Beyond the year 9999.
                deadline = datetime.fromtimestamp(task.deadline_ms / 1000, UTC)
        try:
            details = _json.parse(task.last_heartbeat_details)
        except (ValueError, RecursionError) as error:
            log.warning("cannot read the last heartbeat details of %s: %s", task.task_name, error)
        return Context(
            task=task.task_name,
            version=task.contract_version,
            workflow=task.workflow,
            workflow_version=task.workflow_version,
            execution_id=task.execution_id,
            run=task.run,
            step_id=task.step_id,
            idempotency_key=task.idempotency_key,
            attempt=task.attempt,
            redelivery=task.redelivery,
            deadline=deadline,
            last_details=details,
            traceparent=task.traceparent or None,
            _cancel=job.cancelled,
            _shutting_down=lambda: self._session.stopping,
            _heartbeat=partial(self._session.heartbeat, job),
            _deferral=Deferral(partial(self._tokens.request, task.token)),
        )


def _key(job: Job) -> str:
    return job.task.idempotency_key or job.task.token
