"""Keeps the losers of `asyncio.wait` from taking the signal that a later wait needs.

The later wait replaces that of the loser, which is cancelled. The loser does not notice: it waits anew, in another
step, if the code awaits it again. The recorded STEP_CANCELLED puts a replay into the same state.
"""

import asyncio
from dataclasses import dataclass
from functools import partial
from operator import is_
from typing import TYPE_CHECKING, Any

from .._errors import Failure
from .._gen import worker_pb2 as pb
from .captured import may_write_when_resumed
from .loop import Scope, Task
from .step import Request, step_of

if TYPE_CHECKING:
    from .replay import Replay


def loser_around(request: Request) -> Task | None:
    """The running task that needs this step, if it has lost a race and the code does not await it again."""
    return next((it for it in request.lineage() if not it.has_finished and it.is_abandoned), None)


@dataclass
class _Taken:
    """A signal that a loser has received."""

    wait: Request
    loser: Task
    turn: int

    @property
    def is_unused(self) -> bool:
        return self.loser.has_finished and self.loser.is_abandoned and not self.wait.scope.is_closed


class Losers:
    def __init__(self, replay: "Replay") -> None:
        self._replay = replay
        self._taken: list[_Taken] = []
        self._replaced: list[Request] = []
        # The losers that had finished when their signal went back, by their wait.
        self._finished: dict[Request, Task] = {}

    def note_start(self) -> None:
        if self._taken and self._taken[-1].turn == self._replay.turn:
            self._taken.pop()  # The signal has led to a step.

    def intercepts(self, request: Request, result: pb.FunctionStep) -> bool:
        """Takes a result that is due. True if it only says that the wait was replaced."""
        if request.kind != "await":
            return False
        if result.error_code == "STEP_CANCELLED" and any(it.has_lost for it in request.lineage()):
            self._replaced.append(request)
            return True
        if request.revocable_seq and (loser := loser_around(request)):
            tasks = list(request.lineage())
            if not any(may_write_when_resumed(it.get_coro()) for it in tasks[: tasks.index(loser) + 1]):
                self._taken.append(_Taken(request, loser, self._replay.turn + 1))
        return False

    def resume_awaited(self) -> None:
        """Runs after each turn."""
        waits = self._replaced
        self._replaced = []
        for wait in waits:
            if wait.scope.is_closed or not wait.future or wait.future.done():
                self._finished.pop(wait, None)
            elif self._is_abandoned(wait):
                self._replaced.append(wait)
            elif (loser := self._finished.pop(wait, None)) and not step_of(loser):
                message = f"the code awaits a loser whose {wait} has given its signal back, so it is replayed"
                self._replay.failure = self._replay.failure or Failure("FUNCTION_INVALID", message, retryable=True)
            else:
                self._wait_again(wait)

    def review(self) -> None:
        """Runs when the replay is complete and the code is blocked."""
        replay = self._replay
        if not replay.loop.has_losers:
            return
        waits = [it for it in replay.open.values() if it.kind == "await" and not it.cancel_entry]
        losing = [it for it in waits if loser_around(it)]
        rivals = [it for it in waits if it not in losing]
        self._taken = [it for it in self._taken if it.is_unused]
        for taken in list(self._taken):
            # The node can stop the branch of a race at any moment, and would then leave the signal in it.
            if _rival_of(taken.wait, rivals) or any(it.kind == "race" for it in taken.wait.scope.chain()):
                self._take_back(taken)
        for wait in losing:
            if (rival := _rival_of(wait, rivals)) and (not wait.recorded or "returns_signal" in wait.recorded):
                wait.cancel_entry = replay.emit_cancel(wait, partial(is_, rival))

    def give_back_in(self, scope: Scope) -> None:
        """Precedes the entry that ends the scope. `UnreadResults` does the same for a task that is only a step."""
        for taken in self._taken:
            if taken.wait.scope is scope and taken.is_unused and not step_of(taken.loser):
                self._replay.emit_cancel(taken.wait)

    def _is_abandoned(self, wait: Request) -> bool:
        return self._finished[wait].is_abandoned if wait in self._finished else loser_around(wait) is not None

    def _take_back(self, taken: _Taken) -> None:
        replay = self._replay
        wait = taken.wait
        self._taken.remove(taken)
        self._finished[wait] = taken.loser
        replay.unread.discard(wait)
        wait.cancel_entry = replay.emit_cancel(wait, lambda _: True)
        wait.future = taken.loser.reopen()
        wait.future.add_done_callback(lambda future: self._stop_if_cancelled(wait, future))
        wait.is_forgotten = False
        wait.revocable_seq = 0
        replay.open[wait.key] = wait
        wait.scope.open_steps[wait.key] = None
        replay.begin(wait, wait.spec)

    def _stop_if_cancelled(self, wait: Request, future: asyncio.Future[Any]) -> None:
        if future.cancelled() and wait.key in self._replay.open and not wait.scope.is_closed:
            self._replay.cancel(wait)

    def _wait_again(self, wait: Request) -> None:
        wait.user_key = wait.key
        wait.was = wait.recorded = wait.cancel_entry = None
        wait.is_forgotten = False
        wait.revocable_seq = 0
        self._replay.journal.assign_key(wait, wait.scope)
        self._replay.start(wait)


def _rival_of(loser: Request, waits: list[Request]) -> Request | None:
    def is_rival(wait: Request) -> bool:
        is_same = all(wait.spec.get(field) == loser.spec.get(field) for field in ("target", "key"))
        return is_same and wait.turn > loser.turn

    return next(filter(is_rival, waits), None)
