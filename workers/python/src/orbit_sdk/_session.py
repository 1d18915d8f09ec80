"""The tasks that a worker holds and the messages that it owes. No I/O."""

import itertools
import logging
import math
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass, field

from . import _messages
from ._context import Cancellation, CancelReason
from ._errors import TRANSIENT_CODES
from ._gen import worker_pb2 as pb
from ._handler import Handler
from ._messages import Limits
from ._transport import Backoff

log = logging.getLogger("orbit_sdk")

TASK_HEARTBEAT_GAP = 0.1
# The node's timer starts before the worker's, so its cancel for a time-out can arrive this much earlier.
TIMEOUT_LEAD_SECONDS = 0.25


@dataclass(eq=False)
class Job:
    """A task, from its arrival until the ack of its result. Times are monotonic."""

    task: pb.Task
    arrived: float
    cancelled: Cancellation = field(default_factory=Cancellation)
    interrupt: Callable[[], object] | None = None
    details: bytes | None = None
    result: pb.Result | None = None
    replaced: bool = False
    delay_reason: str = ""
    backoff: Backoff = field(default_factory=lambda: Backoff(0.4))
    # The start and the duration of the handler, without its waits for a slot or a thread.
    started: float | None = None
    seconds: float = 0
    holds_slot: bool = True
    # An inline step of a function has its own handler. With `on_result`, the function reports the result.
    is_inline: bool = False
    is_prefetched: bool = False
    handler: Handler | None = None
    on_result: Callable[[], None] | None = None

    @property
    def deadline(self) -> float:
        return self.arrived + self.task.timeout_ms / 1000 if self.task.HasField("timeout_ms") else math.inf

    def log_refusal(self, reason: str) -> None:
        message = "the output of %s (execution %s, step %s) was refused: %s"
        log.warning(message, self.task.task_name, self.task.execution_id, self.task.step_id, reason)

    def cancel(self, reason: CancelReason) -> None:
        # The node repeats cancels. A second interrupt would abort the handler's clean-up.
        if not self.cancelled.is_set() and self.result is None:
            self.cancelled.request(reason)
            if self.interrupt:
                self.interrupt()


# Receives a response and its inline steps. It must not block.
Respond = Callable[[pb.UpdateFunctionResponse, list[Job]], None]


@dataclass(eq=False)
class FunctionUpdate:
    """A request of a durable function, until its final response."""

    request: pb.UpdateFunctionRequest
    respond: Respond
    backoff: Backoff = field(default_factory=Backoff)


@dataclass(eq=False)
class Stream:
    """State that lasts for one connection."""

    limits: Limits = field(default_factory=Limits)
    heartbeat_interval: float = math.inf
    heartbeat_due: float = math.inf
    task_heartbeats_due: float = 0
    offered_slots: int = 0
    receipts: list[str] = field(default_factory=list)
    task_heartbeats: set[Job] = field(default_factory=set)
    results_due: dict[Job, float] = field(default_factory=dict)
    updates_due: dict[FunctionUpdate, float] = field(default_factory=dict)
    closed: bool = False


class Session:
    """Thread-safe state that outlives connections."""

    def __init__(self, slots: int, clock: Callable[[], float] = time.monotonic) -> None:
        self._slots, self._clock = slots, clock
        self._changed = threading.Condition()
        self._jobs: dict[str, Job] = {}
        self._stream = Stream(closed=True)
        self._updates: dict[int, FunctionUpdate] = {}
        self._request_ids = itertools.count(1)
        self._running_inline = 0
        self._offer_adjustment = 0
        self.running = 0
        self.stopping = False

    @property
    def free_slots(self) -> int:
        return max(0, self._slots - self.running)

    @property
    def limits(self) -> Limits:
        return self._stream.limits

    def tokens(self) -> list[str]:
        with self._changed:
            return list(self._jobs)

    def attach(self, stream: Stream) -> None:
        """Switches to a new stream, and queues everything that the old one may have lost."""
        with self._changed:
            self._stream = stream
            stream.heartbeat_due = self._clock() + stream.heartbeat_interval
            stream.updates_due = dict.fromkeys(self._updates.values(), 0)
            for job in self._jobs.values():
                if job.result is not None:
                    stream.results_due[job] = 0
                elif job.details is not None:
                    stream.task_heartbeats.add(job)
            self._changed.notify_all()

    def detach(self, stream: Stream) -> None:
        with self._changed:
            stream.closed = True
            self._changed.notify_all()

    def receive(self, message: pb.NodeMessage) -> list[Job]:
        """Applies a message, and returns the jobs to start."""
        if message.warning:
            log.warning("the node warns: %s", message.warning)
        with self._changed:
            jobs = [job for task in message.tasks if (job := self._accept(task))]
            for response in message.function_responses:
                self._respond(response)
            for token in message.cancel:
                if job := self._jobs.get(token):
                    timed_out = self._clock() >= job.deadline - TIMEOUT_LEAD_SECONDS
                    job.cancel(CancelReason.TIMEOUT if timed_out else CancelReason.REQUESTED)
            for ack in message.acks:
                self._acknowledge(ack)
            if message.tasks or self._stream.results_due or self._stream.updates_due:
                self._changed.notify_all()
            return jobs

    def _accept(self, task: pb.Task) -> Job | None:
        has_slot = self._stream.offered_slots > 0 or self.running - self._running_inline < self._slots
        self._stream.offered_slots = max(0, self._stream.offered_slots - 1)
        if task.token in self._jobs:
            self._stream.receipts.append(task.token)
            return None
        # An inline step may have taken a slot that was already offered. The task then waits in the executor.
        if self.stopping or self._stream.closed or not has_slot:
            return None  # The node requeues a task that gets no receipt.
        self._stream.receipts.append(task.token)
        self.running += 1
        job = self._jobs[task.token] = Job(task, self._clock())
        return job

    def update_function(self, request: pb.UpdateFunctionRequest, respond: Respond) -> None:
        """Numbers the request and sends it, again after each reconnect or transient error."""
        with self._changed:
            request.request_id = next(self._request_ids)
            update = self._updates[request.request_id] = FunctionUpdate(request, respond)
            self._stream.updates_due[update] = 0
            self._changed.notify_all()

    def _respond(self, response: pb.UpdateFunctionResponse) -> None:
        if (update := self._updates.get(response.request_id)) is None:
            return
        if response.error_code in TRANSIENT_CODES:
            self._stream.updates_due[update] = self._clock() + update.backoff.next_delay()
            return
        del self._updates[response.request_id]
        jobs = [Job(task, self._clock(), is_inline=True) for task in response.tasks if task.token not in self._jobs]
        self._jobs |= {job.task.token: job for job in jobs}
        self.running += len(jobs)
        self._running_inline += len(jobs)
        update.respond(response, jobs)

    def _acknowledge(self, ack: pb.Ack) -> None:
        job = self._jobs.get(ack.token)
        if job is None or job.result is None:
            return
        if ack.error_code in TRANSIENT_CODES:
            if ack.error_code == "OVERLOADED" and ack.reason != job.delay_reason:
                job.delay_reason = ack.reason
                log.warning("resending the result of %s: %s", job.task.task_name, ack.reason)
            self._stream.results_due[job] = self._clock() + job.backoff.next_delay()
            return
        if ack.reason in ("PAYLOAD_TOO_LARGE", "OUTPUT_CONTRACT_VIOLATION"):
            job.log_refusal(ack.reason)
        elif not ack.accepted:
            level = logging.WARNING if ack.error_code else logging.INFO
            log.log(level, "the result of %s was not accepted: %s", job.task.task_name, ack.reason or ack.error_code)
        # Other codes, even PAYLOAD_TOO_LARGE, can concern the whole commit and must not fail the task.
        if ack.error_code == "INVALID_REQUEST" and not job.replaced:
            job.result, job.replaced = _messages.replacement(job.result, ack), True
            self._stream.results_due[job] = 0
        else:
            del self._jobs[ack.token]
            self._stream.results_due.pop(job, None)

    def heartbeat(self, job: Job, details: bytes | None) -> None:
        with self._changed:
            if job.result is None:
                job.details = details or job.details
                if not self._stream.task_heartbeats:
                    self._changed.notify_all()
                self._stream.task_heartbeats.add(job)

    def finish(self, job: Job, result: pb.Result) -> str | None:
        """Frees the job's slot and queues its result. Returns the error code, if any."""
        with self._changed:
            job.result = _messages.fit(result, self._stream.limits)
            if (fail := job.result.fail).error_code in ("INVALID_OUTPUT", "OUTPUT_TOO_LARGE"):
                job.log_refusal(f"{fail.error_code}: {fail.error_message}")
            self.free_slot(job)
            if job.on_result:
                job.on_result()
            else:
                self.report(job)
            return job.result.fail.error_code or None

    def report(self, job: Job) -> None:
        with self._changed:
            self._stream.results_due[job] = 0
            self._changed.notify_all()

    def free_slot(self, job: Job) -> None:
        with self._changed:
            if job.holds_slot:
                job.holds_slot = False
                self.running -= 1
                self._running_inline -= job.is_inline
                if self.free_slots + self._offer_adjustment > self._stream.offered_slots:
                    self._changed.notify_all()

    def forget(self, job: Job) -> None:
        """Drops a token without sending a result."""
        with self._changed:
            self.free_slot(job)
            self._jobs.pop(job.task.token, None)
            self._stream.task_heartbeats.discard(job)

    def adjust_offer(self, count: int) -> None:
        """Offers this many slots more than are free. A negative count keeps slots for inline steps."""
        if count != self._offer_adjustment:
            with self._changed:
                self._offer_adjustment = count
                if self.free_slots + count > self._stream.offered_slots:
                    self._changed.notify_all()

    def cancel_overdue(self) -> None:
        with self._changed:
            now = self._clock()
            for job in self._jobs.values():
                if now >= job.deadline:
                    job.cancel(CancelReason.TIMEOUT)

    def cancel_all(self) -> None:
        with self._changed:
            for job in self._jobs.values():
                job.cancel(CancelReason.SHUTDOWN)

    def checkpoints(self) -> list[pb.TaskHeartbeatRequest]:
        """The newest heartbeat details of all held tasks."""
        with self._changed:
            return [self._task_heartbeat(job) for job in self._jobs.values() if job.details is not None]

    def wait_for_messages(self, stream: Stream) -> list[pb.WorkerMessage]:
        """Blocks until messages are due. Returns none once the stream is closed."""
        with self._changed:
            while not stream.closed:
                if stream is self._stream and (messages := self.take_messages()):
                    return messages
                due = min([stream.heartbeat_due, *stream.results_due.values(), *stream.updates_due.values()])
                if stream.task_heartbeats:
                    due = min(due, stream.task_heartbeats_due)
                self._changed.wait(None if due == math.inf else due - self._clock())
            return []

    def take_messages(self) -> list[pb.WorkerMessage]:
        with self._changed:
            stream, now = self._stream, self._clock()
            slots = 0 if self.stopping else max(0, self.free_slots + self._offer_adjustment - stream.offered_slots)
            first = pb.WorkerMessage(slots=slots, receipts=stream.receipts)
            stream.offered_slots += slots
            stream.receipts.clear()
            if now >= stream.heartbeat_due:
                first.heartbeat.CopyFrom(pb.Tokens(tokens=list(self._jobs)))
                stream.heartbeat_due = now + stream.heartbeat_interval
            parts: list[_messages.Part] = []
            for job in [job for job, due in stream.results_due.items() if due <= now]:
                assert job.result is not None
                del stream.results_due[job]
                stream.task_heartbeats.discard(job)
                job.result = _messages.fit(job.result, stream.limits)
                if job.details is not None and not job.result.HasField("complete"):
                    parts.append(self._task_heartbeat(job))
                parts.append(job.result)
            for update in [update for update, due in stream.updates_due.items() if due <= now]:
                del stream.updates_due[update]
                parts.append(update.request)
            if stream.task_heartbeats and now >= stream.task_heartbeats_due:
                parts += map(self._task_heartbeat, stream.task_heartbeats)
                stream.task_heartbeats.clear()
                stream.task_heartbeats_due = now + TASK_HEARTBEAT_GAP
            return _messages.split(first, parts, stream.limits)

    def _task_heartbeat(self, job: Job) -> pb.TaskHeartbeatRequest:
        heartbeat = pb.TaskHeartbeatRequest(token=job.task.token, details=job.details)
        if not self._stream.limits.allow(heartbeat, job.details or b""):
            log.warning("the heartbeat details of %s are too large and were dropped", job.task.task_name)
            heartbeat.ClearField("details")
            job.details = None
        return heartbeat
