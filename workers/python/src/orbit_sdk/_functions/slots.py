"""Shares a worker's slots among tasks and inline steps. Only the runner's thread calls it.

An update reserves slots for the inline steps that it asks for. With quick bodies, the slots would then mostly wait for
commits. Such a function *prefetches* its next step instead, and the body waits here for an unreserved slot.
"""

import logging
import math
from collections import OrderedDict, deque
from collections.abc import Callable
from typing import TYPE_CHECKING

from .. import _messages
from .._errors import Failure
from .._session import Job, Session

if TYPE_CHECKING:
    from .activation import Activation

log = logging.getLogger("orbit_sdk")

STALL_SECONDS = 10
PREFETCHES_PER_SLOT = 8
QUICK_SECONDS = 0.05
SMOOTHING = 16


class Slots:
    def __init__(self, session: Session, start_jobs: Callable[[list[Job]], None], *, has_tasks: bool) -> None:
        self._session, self._start_jobs, self._total = session, start_jobs, session.free_slots
        # A task could take such an offer, and time out while it waits for a real slot.
        self._max_extra_offers = 0 if has_tasks else PREFETCHES_PER_SLOT * self._total
        self.running: set[Job] = set()
        # Both are ordered with the longest wait first.
        self.waiters: OrderedDict[Activation, None] = OrderedDict()
        self._backlog: deque[Job] = deque()
        self._reserved = 0
        # Since when all slots are held by bodies that ignore their cancellation, and whether that has lasted.
        self._stuck_since = math.inf
        self._is_stalled = False
        self._prefetching: set[Activation] = set()
        # For each function, a moving average of the slowest body of its activations.
        self._body_seconds: dict[str, float] = {}

    @property
    def free(self) -> int:
        return self._total - len(self.running) - self._reserved

    def reserve(self, activation: Activation, wanted: int) -> int:
        """Grants slots until the next update's response. Without any, the activation is flushed in its turn."""
        if wanted == 1 and not self._is_stalled and self._may_prefetch(activation):
            self._prefetching.add(activation)
            return 1
        is_next = next(iter(self.waiters), activation) is activation
        granted = max(0, min(wanted, self.free - len(self._backlog))) if is_next else 0
        if not granted:
            self.waiters[activation] = None
        self._reserved += granted
        self.update_offer()
        return granted

    def release(self, activation: Activation, granted: int, jobs: list[Job]) -> None:
        """Ends a grant, for which these jobs have arrived."""
        if activation in self._prefetching:
            self._prefetching.remove(activation)
            for job in jobs:
                job.is_prefetched = True
        else:
            self._reserved -= granted

    def start(self, job: Job) -> None:
        if job.is_prefetched:
            self._backlog.append(job)
        else:
            self.running.add(job)
            self._start_jobs([job])

    def start_backlog(self) -> None:
        if jobs := [self._backlog.popleft() for _ in range(min(self.free, len(self._backlog)))]:
            self.running.update(jobs)
            self._start_jobs(jobs)

    def stop_if_waiting(self, job: Job) -> None:
        if job in self._backlog:
            self._backlog.remove(job)
            self._session.finish(job, _messages.result(job.task.token, Failure("STOPPED", "the step had not started")))

    def update_offer(self) -> None:
        """A start that finds an offered slot saves a commit. An offer cannot be withdrawn, so it follows the demand."""
        extra = min(2 * (len(self._prefetching) - len(self._backlog)), self._max_extra_offers)
        if extra <= 0 or self.waiters or max(self._body_seconds.values()) >= QUICK_SECONDS:
            extra = 0
        # A stalled worker still takes activations, so that their failures show the problem.
        is_probing = self._is_stalled and self._max_extra_offers
        self._session.adjust_offer(1 if is_probing else extra - self._reserved - len(self.waiters))

    def check_stalled(self, now: float) -> Failure | None:
        """The failure for functions that need a slot, if none will become free."""
        is_stuck = len(self.running) >= self._total and all(job.cancelled.is_set() for job in self.running)
        self._stuck_since = min(self._stuck_since, now) if is_stuck else math.inf
        was_stalled, self._is_stalled = self._is_stalled, now - self._stuck_since >= STALL_SECONDS
        if not self._is_stalled:
            return None
        names = ", ".join(sorted({job.task.task_name for job in self.running}))
        message = (
            f"all slots are held by cancelled or timed-out bodies that do not return ({names}); restart the worker"
        )
        if not was_stalled:
            log.error("%s", message)
        return Failure("WORKER_STALLED", message)

    def record_end(self, activation: Activation) -> None:
        """A function counts as slow until now, because a slow step may follow quick ones."""
        if (seconds := activation.slowest_body_seconds) is not None:
            average = self._body_seconds.get(name := activation.job.task.task_name, seconds)
            self._body_seconds[name] = average + (seconds - average) / SMOOTHING

    def _may_prefetch(self, activation: Activation) -> bool:
        assert activation.replay
        # The backlog goes first, so it must run empty for the waiters.
        if activation.replay.timed_bodies or (self._backlog and self.waiters):
            return False
        has_room = len(self._prefetching) + len(self._backlog) < PREFETCHES_PER_SLOT * self._total
        return has_room and self._body_seconds.get(activation.job.task.task_name, math.inf) < QUICK_SECONDS
