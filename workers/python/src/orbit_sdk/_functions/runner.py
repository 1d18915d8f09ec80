"""Runs all activations of a worker in one thread."""

import ctypes
import queue
import sys
import threading
import time
from collections import Counter, OrderedDict
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import partial
from typing import Any

from .. import _failures
from .._errors import Failure
from .._gen import worker_pb2 as pb
from .._session import Job, Session
from ..events import FunctionReplayed
from .activation import Activation
from .build_id import build_id
from .definition import Function
from .slots import Slots
from .step import source_line

SWEEP_SECONDS = 1
# 20 seconds of the supervisor's ticks. Unlike a clock, they stop while the process is frozen.
BLOCKED_TICKS = 400
# How often a worker gives back one attempt that has diverged. Idle workers take turns, so a few times are enough.
PASSES = 3
# The pause before each, in which a busy worker can offer a slot.
PASS_DELAY_SECONDS = 0.2
MAX_PASSED_ATTEMPTS = 10_000


@dataclass(frozen=True)
class Parking:
    """When idle functions leave the worker's memory."""

    after_seconds: float
    max_idle: int


class Replaced(SystemExit):
    """Ends a thread whose function never yielded. asyncio passes it through."""


class Runner:
    """`start`, `tick` and `close` are thread-safe. The other methods belong to the runner's thread."""

    def __init__(
        self,
        functions: Mapping[tuple[str, str], Function[Any, Any]],
        session: Session,
        start_jobs: Callable[[list[Job]], None],
        emit: Callable[[FunctionReplayed], None],
        *,
        has_tasks: bool,
        parking: Parking,
        start_execution: Callable[..., object],
    ) -> None:
        self.parking, self.start_execution = parking, start_execution
        self._passes: Counter[tuple[str, str, int]] = Counter()
        self._functions, self.session, self._start_jobs, self.emit = functions, session, start_jobs, emit
        self.build_id = build_id(it.code for it in functions.values()) if functions else ""
        self.slots = Slots(session, start_jobs, has_tasks=has_tasks)
        self._calls: queue.SimpleQueue[Callable[[], None] | None] = queue.SimpleQueue()
        self._activations: set[Activation] = set()
        # Ordered with the longest wait first.
        self._idle: OrderedDict[Activation, None] = OrderedDict()
        self._sweep_due = 0.0
        # The activation whose code is running, and its progress at the last tick.
        self._lock = threading.Lock()
        self._running: Activation | None = None
        self._progress: object = None
        self._blocked_ticks = 0
        if functions:
            self._start_thread()

    def start(self, jobs: list[Job]) -> None:
        """Starts the activations, and passes the other jobs on."""
        tasks = []
        for job in jobs:
            if function := self._functions.get((job.task.task_name, job.task.contract_version)):
                activation = Activation(self, function, job)
                self._post(activation, partial(self._activate, activation))
            else:
                tasks.append(job)
                if self._functions:
                    self._count_task(job)
        self._start_jobs(tasks)

    def tick(self) -> None:
        if self._functions and (self.session.stopping or time.monotonic() >= self._sweep_due):
            self._sweep_due = time.monotonic() + SWEEP_SECONDS
            self._calls.put(self._sweep)
        with self._lock:
            running = self._running
            progress = running and running.replay and (running, running.replay.loop.runs)
            self._blocked_ticks = self._blocked_ticks + 1 if progress and progress == self._progress else 0
            self._progress = progress
            if running and self._blocked_ticks >= BLOCKED_TICKS:
                self._replace_thread(running)

    def close(self) -> None:
        self._calls.put(None)

    def send(self, activation: Activation, request: pb.UpdateFunctionRequest) -> None:
        def respond(response: pb.UpdateFunctionResponse, jobs: list[Job]) -> None:
            if request.free_slots and not request.wait_ms:
                self.slots.release(activation, request.free_slots, jobs)
            activation.on_response(request, response, jobs)

        self.session.update_function(request, lambda *reply: self._post(activation, partial(respond, *reply)))

    def may_pass_on(self, task: pb.Task) -> bool:
        """Counts a divergence of this attempt. False once it should fail."""
        if len(self._passes) >= MAX_PASSED_ATTEMPTS:
            del self._passes[next(iter(self._passes))]
        attempt = task.idempotency_key, task.step_id, task.attempt
        self._passes[attempt] += 1
        return self._passes[attempt] <= PASSES

    def pass_later(self, activation: Activation, call: Callable[[], None]) -> None:
        timer = threading.Timer(PASS_DELAY_SECONDS, self._post, (activation, call))
        timer.daemon = True
        timer.start()

    def run_body(self, activation: Activation, job: Job) -> None:
        def finish() -> None:
            self.slots.running.discard(job)
            activation.on_body_result(job)

        job.on_result = partial(self._post, activation, finish)
        job.interrupt = partial(self._calls.put, partial(self.slots.stop_if_waiting, job))
        self.slots.start(job)
        if job.cancelled.is_set():
            self.slots.stop_if_waiting(job)

    def run_code(self, activation: Activation, code: Callable[[], None]) -> None:
        """Runs the user's code under the watchdog. It must touch nothing but its own replay."""
        self._running = activation
        try:
            code()
        finally:
            with self._lock:
                if threading.current_thread() is not self._thread:
                    raise Replaced
                self._running = None

    def _count_task(self, job: Job) -> None:
        def finish() -> None:
            self.session.report(job)
            self._calls.put(partial(self.slots.running.discard, job))

        job.on_result = finish
        self._calls.put(partial(self.slots.running.add, job))

    def _start_thread(self) -> None:
        self._thread = threading.Thread(target=self._work, name="orbit-functions", daemon=True)
        self._thread.start()

    def _replace_thread(self, activation: Activation) -> None:
        """A thread in native code cannot be interrupted, so the other functions continue in a new one."""
        assert activation.replay
        thread_id = self._thread.ident or 0
        line = source_line(sys._current_frames().get(thread_id))
        message = f"{line}: the code runs without awaiting a step; end the loop, or move slow work into ctx.step"
        activation.replay.failure = failure = Failure("FUNCTION_INVALID", message)
        activation.end(failure)
        self._activations.discard(activation)
        self._idle.pop(activation, None)
        self._running = None
        ctypes.pythonapi.PyThreadState_SetAsyncExc(ctypes.c_ulong(thread_id), ctypes.py_object(Replaced))
        self._start_thread()

    def _work(self) -> None:
        try:
            while call := self._calls.get():
                call()
                self._grant_slots()
                while len(self._idle) > self.parking.max_idle:
                    self._idle.popitem(last=False)[0].leave()
        except Replaced:
            pass

    def _post(self, activation: Activation, call: Callable[[], None]) -> None:
        self._calls.put(partial(self._apply, activation, call))

    def _apply(self, activation: Activation, call: Callable[[], None]) -> None:
        try:
            call()
            if activation.has_ended and activation in self._activations:
                self._activations.remove(activation)
                self.slots.record_end(activation)
                if activation.replay:
                    self.run_code(activation, activation.replay.close)
        except BaseException as error:  # noqa: BLE001 - even SystemExit in a subtask fails only the activation.
            if threading.current_thread() is not self._thread:
                raise Replaced from None
            activation.end(_failures.unhandled(error, stack_trace=False))
        if activation.is_idle:
            self._idle[activation] = None
        else:
            self._idle.pop(activation, None)

    def _activate(self, activation: Activation) -> None:
        self._activations.add(activation)
        stop = partial(activation.end, Failure("STOPPED", "the function was cancelled"))
        activation.job.interrupt = partial(self._post, activation, stop)
        if activation.job.cancelled.is_set():
            stop()
        else:
            activation.start()

    def _grant_slots(self) -> None:
        self.slots.start_backlog()
        while self.slots.waiters and self.slots.free > 0:
            waiter = next(iter(self.slots.waiters))
            self._apply(waiter, waiter.flush)
            del self.slots.waiters[waiter]
        self.slots.update_offer()

    def _sweep(self) -> None:
        """Parks idle functions, and watches the others for results such as the timeout of a stuck body."""
        now = time.monotonic()
        if failure := self.slots.check_stalled(now):
            for waiter in list(self.slots.waiters):
                self._apply(waiter, partial(waiter.end, failure))
                del self.slots.waiters[waiter]
        for activation in list(self._activations):
            idle_seconds = now - activation.active_at
            if activation.is_idle and idle_seconds >= self.parking.after_seconds:
                self._apply(activation, activation.leave)
            elif self.session.stopping:
                self._apply(activation, activation.flush)
            elif idle_seconds >= SWEEP_SECONDS:
                self._apply(activation, activation.poll)
