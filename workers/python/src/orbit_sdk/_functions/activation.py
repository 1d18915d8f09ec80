"""Exchanges the updates of one function with the node. Only the runner's thread calls it.

One *update* is in flight at a time, with entries or with reserved slots. *Polls* wait for results beside it.
"""

import logging
import time
from itertools import islice
from typing import TYPE_CHECKING, Any

from .. import _json, _messages
from .._errors import Failure
from .._gen import worker_pb2 as pb
from .._session import Job
from ..events import FunctionReplayed
from . import resume
from .definition import Function
from .replay import Replay

if TYPE_CHECKING:
    from .runner import Runner

log = logging.getLogger("orbit_sdk")

WAIT_MS = 20_000
RETRY_WAIT_MS = 500
MAX_ENTRIES = 1000
MAX_TASKS = 100
# The size of a commit. The node would not apply more at once.
UPDATE_BYTES = 1 << 20
# Room for the fields of a request other than its entries.
ENVELOPE_BYTES = 1024
LONG_REPLAY_STEPS = 1000


class Activation:
    def __init__(self, runner: Runner, function: Function[Any, Any], job: Job) -> None:
        self._runner, self._session, self._function, self.job = runner, runner.session, function, job
        self.replay: Replay | None = None
        self.active_at = time.monotonic()
        self.has_ended = False
        self.slowest_body_seconds: float | None = None
        self._journal: list[pb.FunctionStep] = []
        self._cursor = 0
        # The builds that have recorded steps. A step without one counts as None.
        self._builds: set[str | None] = set()
        self._is_newest_build = False
        self._update: pb.UpdateFunctionRequest | None = None
        # For each open poll, 1 if it looks for an inline step, and otherwise 0.
        self._polls: dict[int, int] = {}
        self._bodies = 0
        # Inline steps whose `complete` entry is not yet applied.
        self._completed: dict[str, Job] = {}
        self._has_ready_steps = False
        # True if the node would probably dispatch an inline step at once.
        self._expects_task = True
        # True if the last update applied nothing, as during a pause.
        self._is_stalled = False
        self._is_leaving = False
        # True from a redelivery until the next entry. It then parks when idle, or each crash would use up a dispatch.
        self._is_redelivered = job.task.redelivery

    @property
    def is_idle(self) -> bool:
        """True if it can park without being activated again at once."""
        return self._can_leave and (self._is_stalled or not self._has_ready_steps)

    @property
    def _can_leave(self) -> bool:
        if not self.replay or self.has_ended or self._is_leaving or self._bodies:
            return False
        return self._is_stalled or not (self._update or self.replay.outbox)

    def start(self) -> None:
        task = self.job.task
        if task.step_id.endswith(".@1") and task.attempt == 1 and not task.redelivery:
            self._begin()
        else:
            self._send(journal_after="", build_id=self._runner.build_id)

    def on_response(
        self, request: pb.UpdateFunctionRequest, response: pb.UpdateFunctionResponse, jobs: list[Job]
    ) -> None:
        self._polls.pop(request.request_id, None)
        for job in jobs:
            self._run_body(job)
        if self.has_ended:
            return
        if request is self._update:
            self._acknowledge(request, response.applied)
        if response.error_code:
            message = f"the node refused an update: {response.error_code}: {response.error_message}"
            is_misuse = response.error_code in ("INVALID_REQUEST", "PAYLOAD_TOO_LARGE")
            self.end(Failure("FUNCTION_INVALID", message, retryable=not is_misuse))
        elif response.ended:
            self.end()
        elif request.HasField("journal_after"):
            self._read_journal(request, response)
        elif not self._is_leaving:
            self._has_ready_steps = response.has_ready_steps
            # A step that is ready, but not dispatched into a free slot, waits for a limit or a pause.
            self._expects_task = response.has_ready_steps and (bool(jobs) or not request.free_slots)
            self._read_results(response)
        elif request.entries and request.entries[0].action in ("park", "restart"):
            self._send(entries=request.entries, wait_ms=WAIT_MS)

    def on_body_result(self, job: Job) -> None:
        assert self.replay and job.result
        replay, key, succeeded = self.replay, job.task.step_id, job.result.HasField("complete")
        self._bodies -= 1
        self.active_at = time.monotonic()
        self.slowest_body_seconds = max(self.slowest_body_seconds or 0, job.seconds)
        is_live = not self.has_ended and not self._is_leaving
        if key in replay.invalid_bodies and not succeeded:
            self._session.forget(job)  # The step keeps its attempts for the corrected code.
        elif is_live and succeeded and self._may_continue_after(job):
            output, self._completed[job.task.token] = job.result.complete.output, job
            seen = replay.results.seen
            replay.outbox.append(pb.FunctionEntry(action="complete", token=job.task.token, payload=output, seen=seen))
            replay.receive(pb.FunctionStep(step=key, payload=output))
        else:
            self._session.report(job)
            if key in replay.open:
                replay.undispatched.add(key)  # It may be retried.
        if is_live:
            self._advance()

    def _may_continue_after(self, job: Job) -> bool:
        assert self.replay and job.result
        fits = job.result.ByteSize() + ENVELOPE_BYTES <= self._session.limits.message
        is_next = not self.replay.outbox and self.replay.is_only_open(job.task.step_id)
        return fits and is_next and not job.cancelled.is_set()

    def flush(self) -> None:
        """Sends the next update, poll or park, if one is due."""
        if not (replay := self.replay) or self.has_ended or self._is_leaving:
            return
        if self._update is None:
            self._send_update(replay)
        if replay.needs_restart and not (self._update or replay.outbox):
            self._leave_with("restart")
        elif (self._can_leave and self._session.stopping) or (
            self.is_idle and (replay.only_sleeps or self._is_redelivered) and not replay.outbox
        ):
            self.leave()
        elif not (self._bodies and replay.is_only_open(next(reversed(replay.open), ""))):
            self.poll()

    def poll(self) -> None:
        """Waits for results. The slot for a retried or limited step is not reserved, because the wait can be long."""
        if self.replay and not (self._update or self.has_ended or self._is_leaving):
            slots = int(bool(self.replay.dispatchable()) and not self._expects_task and not self._session.stopping)
            if slots > max(self._polls.values(), default=-1):
                if slots and self.replay.timed_bodies and not self._has_ready_steps:
                    # A timeout would run during the wait for a slot. Short polls find the retry, which reserves one.
                    request = self._send(wait_ms=RETRY_WAIT_MS)
                else:
                    request = self._send(free_slots=slots, wait_ms=WAIT_MS)
                self._polls[request.request_id] = slots

    def leave(self) -> None:
        assert self.replay
        self._leave_with("restart" if self.replay.outbox or self.replay.needs_restart else "park")

    def _leave_with(self, action: str) -> None:
        assert self.replay
        self._is_leaving = True
        self._send(entries=[pb.FunctionEntry(action=action, seen=self.replay.results.seen)])

    def end(self, failure: Failure | None = None) -> None:
        """Gives up the token. Running bodies continue, and report their results like other tasks."""
        if self.has_ended:
            return
        self.has_ended, task = True, self.job.task
        for job in self._completed.values():
            self._session.report(job)
        if failure is None:
            self._session.forget(self.job)
        else:
            if failure.code != "STOPPED":
                log.error(
                    "%s of execution %s: %s", task.task_name, task.execution_id, failure, exc_info=failure.__cause__
                )
            self._session.finish(self.job, _messages.result(task.token, failure))

    def _read_journal(self, request: pb.UpdateFunctionRequest, page: pb.UpdateFunctionResponse) -> None:
        self._journal += page.steps
        self._cursor = page.cursor
        self._is_newest_build |= page.is_sampled
        if page.HasField("journal_after"):
            self._send(journal_after=page.journal_after, build_id=request.build_id)
        else:
            self._begin(is_sampled=page.is_sampled)

    def _begin(self, *, is_sampled: bool = False) -> None:
        task, steps, self._journal = self.job.task, self._journal, []
        if steps:
            self._runner.emit(FunctionReplayed(self._function.name, len(steps)))
        self.replay = resume.begin(self._function, task, steps, is_sampled=is_sampled)
        self.replay.build_id, self.replay.idle_seconds = self._runner.build_id, self._runner.parking.after_seconds
        self.replay.start_execution, self.replay.gate.has_responses = self._runner.start_execution, True
        self._builds = {_json.parse(step.spec).get("build_id") for step in steps}
        if (count := len(self.replay.journal.unrequested)) > LONG_REPLAY_STEPS:
            message = "%s of execution %s replays %d steps; use ctx.repeat for long loops"
            log.warning(message, task.task_name, task.execution_id, count)
        self._advance()
        if self.replay:
            self._session.free_slot(self.job)

    def _acknowledge(self, request: pb.UpdateFunctionRequest, applied: int) -> None:
        assert self.replay
        self._update, self._is_stalled = None, bool(request.entries) and not applied
        for _ in range(applied):
            if job := self._completed.pop(self.replay.outbox.popleft().token, None):
                self._session.forget(job)

    def _read_results(self, response: pb.UpdateFunctionResponse) -> None:
        assert self.replay
        for step in response.steps:
            if step.seq > self._cursor:
                self.replay.receive(step)
                self.active_at = time.monotonic()
        self._cursor = max(self._cursor, response.cursor)
        self._advance()

    def _advance(self) -> None:
        assert self.replay
        self._runner.run_code(self, self.replay.advance)
        if self.replay.failure:
            self._fail(self.replay.failure)
        elif self.replay.needs_full_journal:
            self.replay.close()
            self.replay = None
            self._send(journal_after="")
        self.flush()

    def _fail(self, failure: Failure) -> None:
        """During a roll-out, the code that has diverged may be the old one. Other workers get their turn first."""
        if failure.code == "FUNCTION_DIVERGED" and self._builds and not self._is_newest_build:
            if self._builds - {None, self._runner.build_id} and self._runner.may_pass_on(self.job.task):
                self._is_leaving = True
                self._runner.pass_later(self, self._pass_on)
                return
            failure.retryable = self._builds != {self._runner.build_id}
        self.end(failure)

    def _pass_on(self) -> None:
        if not self.has_ended:
            self._leave_with("restart")

    def _run_body(self, job: Job) -> None:
        assert self.replay
        request = self.replay.open.get(job.task.step_id)
        if request is None or request.handler is None:
            stopped = Failure("STOPPED", "the function no longer waits for this step")
            self._session.finish(job, _messages.result(job.task.token, stopped))
            return
        self._bodies += 1
        self.replay.undispatched.discard(request.key)
        job.task.input, job.handler = request.input, request.handler
        self._runner.run_body(self, job)

    def _send_update(self, replay: Replay) -> None:
        entries: list[pb.FunctionEntry] = []
        size, limits = ENVELOPE_BYTES, self._session.limits
        for entry in islice(replay.outbox, 1 if self._is_stalled else MAX_ENTRIES):
            size += entry.ByteSize() + _messages.FIELD_OVERHEAD
            if entries and size > min(UPDATE_BYTES, limits.message):
                break
            if size > limits.message or len(entry.payload) > limits.payload:
                self.end(_too_large(entry, min(limits.payload, limits.message - size + len(entry.payload))))
                return
            entries.append(entry)
        wants_tasks = (entries or self._expects_task) and not self._is_stalled and not self._session.stopping
        wanted = min(len(replay.dispatchable()), MAX_TASKS) if wants_tasks else 0
        slots = self._runner.slots.reserve(self, wanted) if wanted else 0
        if entries or slots:
            self._is_redelivered &= not entries
            has_more = len(entries) < len(replay.outbox) or replay.gate.has_next_wait
            wait_ms = WAIT_MS if self._is_stalled else 0
            self._update = self._send(entries=entries, has_more_entries=has_more, free_slots=slots, wait_ms=wait_ms)

    def _send(self, **fields: Any) -> pb.UpdateFunctionRequest:
        request = pb.UpdateFunctionRequest(token=self.job.task.token, cursor=self._cursor, **fields)
        if request.free_slots and self.replay and self.replay.is_replaying:
            request.only.extend(islice(self.replay.dispatchable(), MAX_ENTRIES))
        self._runner.send(self, request)
        return request


def _too_large(entry: pb.FunctionEntry, limit: int) -> Failure:
    subject = f"the {'input' if entry.action == 'add' else 'result'} of {entry.step}"
    advice = "create it in a step, with the option blobs"
    message = f"{subject} has {len(entry.payload)} bytes and the limit is {limit}; {advice}"
    return Failure("FUNCTION_INVALID", message, retryable=False)
