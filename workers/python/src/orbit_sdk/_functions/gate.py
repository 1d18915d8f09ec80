"""Delays the entries that must follow others. The order in which the code sees results stays as recorded.

- A cancelled task sees `CancelledError` at once, but the node needs time to stop and compensate its step.
- Competing waits go one at a time. Otherwise each would take a buffered signal, which an older node cannot return.
"""

from collections import deque
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass

from .._gen import worker_pb2 as pb
from .journal import BLOCKS, EFFECTS
from .loop import Scope
from .names import blocks_around
from .signals import is_competing
from .step import Request
from .task import Task

# Each costs a commit, so a larger group of waits goes at once.
MAX_COMPETING_WAITS = 16


@dataclass
class Pending:
    """An entry that is not yet sent."""

    entry: pb.FunctionEntry
    late_root: str | None = None
    # For an `add`: its request, and the steps that the code has cancelled just before.
    request: Request | None = None
    follows: tuple[str, ...] = ()


class Gate:
    def __init__(self, outbox: deque[pb.FunctionEntry], is_void: Callable[[Scope], bool]) -> None:
        self._outbox, self._is_void = outbox, is_void
        # Cancelled effects and blocks without a result.
        self.stopping: dict[str, Request] = {}
        # Those that the code has cancelled since it received the last result.
        self.just_cancelled: list[str] = []
        # The tasks that were ready to run at the first of those cancels, and so had waited for none of them.
        self._bystanders: set[Task] = set()
        # True if a response follows each update, and so leads to another `send`.
        self.has_responses = False
        # True if a competing wait follows the outbox without a new result.
        self.has_next_wait = False
        self._queue: list[Pending] = []

    def note_cancel(self, request: Request, ready: Iterable[Task]) -> None:
        if request.kind in (*EFFECTS, *BLOCKS):
            if not self.just_cancelled:
                self._bystanders = set(ready)
            self.stopping[request.key] = request
            self.just_cancelled.append(request.key)

    def cancels_before(self, request: Request) -> tuple[str, ...]:
        """The cancels that a new step must follow. Delaying an unrelated wait would let results overtake its signal."""
        is_unrelated = request.kind == "await" and request.task in self._bystanders
        return () if is_unrelated else tuple(self.just_cancelled)

    def send(self, entries: Sequence[Pending]) -> None:
        """Passes on the entries that may go, with those that have waited."""
        # The results of new entries may yet decide the race of a delayed wait.
        is_busy = bool(self._outbox or (self._queue and entries))
        queue, self._queue = [*self._queue, *entries], []
        waits = [it.request for it in queue if it.request and it.request.kind == "await"]
        # They could only consume a signal that nobody reads.
        dropped = {wait.key for wait in waits if wait.is_forgotten or self._is_void(wait.scope)}
        # The node has ended their block while they were delayed. A replay would not send them.
        dropped.update(it.request.key for it in queue if it.request and it.request.scope.is_over)
        competing = {_competitor(wait) for wait in waits if wait.key not in dropped and is_competing(wait)}
        if not self.has_responses or len(competing) > MAX_COMPETING_WAITS:
            competing.clear()
        # The result of a step in a closed block may never come.
        self.stopping = {key: it for key, it in self.stopping.items() if not it.scope.is_closed}
        # A step waits only for earlier ones, so there is no cycle.
        unsent = {it.entry.step for it in queue if it.request}
        obstacles = {trait for key, it in self.stopping.items() if key not in unsent for trait in (key, _call(it))}
        delayed: set[str] = set()
        self.has_next_wait = False
        for pending in (it for it in queue if it.entry.step not in dropped):
            key, request = pending.entry.step, pending.request
            is_inside = bool(delayed) and not delayed.isdisjoint([key, *blocks_around(key)])
            is_early = request and not obstacles.isdisjoint([*pending.follows, _call(request)])
            # A cancel takes no signal. If it waited, the wait that replaces its step could take a newer one first.
            is_competitor = request is not None and key in competing
            if is_inside or is_early or (is_competitor and is_busy):
                self.has_next_wait |= not (is_inside or is_early)
                delayed.add(key)
                self._queue.append(pending)
            else:
                is_busy |= is_competitor
                self._outbox.append(pending.entry)
                if request:
                    request.is_sent = True
            if request and key in self.stopping:
                obstacles.update((key, _call(request)))
        if entries and self._queue and not self._outbox:
            self.send([])  # No response would come.


def _competitor(wait: Request) -> str:
    """The direct steps of a race go together, so that the node can choose the one that was ready first."""
    return wait.scope.key if wait.scope.kind == "race" else wait.key


def _call(request: Request) -> str:
    return f"{request.kind} {request.spec.get('target', request.name)}"
