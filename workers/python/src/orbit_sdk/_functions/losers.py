"""Keeps the losers of `asyncio.wait` from taking the signal that a later wait needs.

The later wait replaces that of the loser, which is cancelled. The loser does not notice: it waits anew, in another
step, if the code awaits it again. The recorded STEP_CANCELLED puts a replay into the same state.

A signal that a loser has received goes back for the later wait only if the loser cannot have changed outer state, or if
a trial shows that the change had no effect. Otherwise `unused_signals` decides at the end of the scope.
"""

import asyncio
from dataclasses import dataclass
from itertools import dropwhile
from typing import TYPE_CHECKING, Any

from .._errors import Failure
from .._gen import worker_pb2 as pb
from .loop import Scope
from .outer_writes import may_write_when_resumed
from .signals import is_collected
from .step import Request, step_of
from .task import Task
from .unused_signals import had_no_effect

if TYPE_CHECKING:
    from .replay import Replay


def loser_around(request: Request) -> Task | None:
    """The running task that needs this step, if it has lost a race and the code does not await it again."""
    return next((it for it in request.lineage() if not it.has_finished and it.is_abandoned), None)


@dataclass(eq=False)
class _Taken:
    """A signal that a loser has received, or a member of a `gather` that may yet lose."""

    wait: Request
    loser: Task
    turn: int
    member: Task | None
    gathers: list[asyncio.Future[Any]]

    @property
    def is_gathered(self) -> bool:
        """True while it only waits in a `gather` for the other members."""
        is_unread = self.member and self.member.has_finished and not self.member.is_read
        return bool(is_unread) and not self.wait.scope.is_closed and not any(it.done() for it in self.gathers)

    @property
    def holder(self) -> Task:
        return self.member if self.member and self.is_gathered else self.loser

    @property
    def is_unused(self) -> bool:
        if self.is_gathered and loser_around(self.wait):
            return True
        return self.holder.has_finished and self.holder.is_abandoned and not self.wait.scope.is_closed


class Losers:
    def __init__(self, replay: Replay) -> None:
        self._replay = replay
        self._taken: list[_Taken] = []
        self._replaced: list[Request] = []
        # The waits whose signal a loser may have put into an outer variable.
        self._stored: list[Request] = []
        # The losers that had finished when their signal went back, by their wait.
        self._finished: dict[Request, Task] = {}

    def note_start(self) -> None:
        while self._taken and self._taken[-1].turn == self._replay.turn:
            self._taken.pop()  # The signal has led to a step.

    def intercepts(self, request: Request, result: pb.FunctionStep) -> bool:
        """Takes a result that is due. True if it only says that the wait was replaced."""
        if request.kind != "await":
            return False
        if result.error_code == "STEP_CANCELLED" and any(it.has_lost for it in request.lineage()):
            self._replaced.append(request)
            return True
        if request.revocable_seq:
            self._note_signal(request)
        return False

    def _note_signal(self, wait: Request) -> None:
        tasks, turn = list(wait.lineage()), self._replay.turn + 1
        gathers = wait.task.pending_gathers() if wait.task else []
        member, loser = wait.task if gathers else None, loser_around(wait)
        if not (holder := loser or member):
            return
        if any(it.has_callback or may_write_when_resumed(it.get_coro()) for it in tasks[: tasks.index(holder) + 1]):
            self._stored += [wait] if loser else []
            return
        # This signal may complete a `gather`, and so pass the earlier ones on to the loser.
        for taken in [it for it in self._taken if loser and it.is_gathered and loser in it.wait.lineage()]:
            taken.loser, taken.turn = holder, turn
            self._taken.remove(taken)
            self._taken.append(taken)
        self._taken.append(_Taken(wait, holder, turn, member, gathers))

    def resume_awaited(self) -> None:
        """Runs after each turn."""
        for wait, holder in self._finished.items():
            # A `gather` cannot wait for a member again.
            if holder._gathers and not wait.scope.is_closed and not self._is_abandoned(wait):
                self._replay_for(wait)
        waits = self._replaced
        self._replaced = []
        for wait in waits:
            if wait.scope.is_closed or not wait.future or wait.future.done():
                self._finished.pop(wait, None)
            elif self._is_abandoned(wait):
                self._replaced.append(wait)
            elif (loser := self._finished.pop(wait, None)) and not step_of(loser):
                self._replay_for(wait)
            else:
                self._wait_again(wait)

    def _replay_for(self, wait: Request) -> None:
        message = f"the code awaits a loser whose {wait} has given its signal back, so it is replayed"
        self._replay.failure = self._replay.failure or Failure("FUNCTION_INVALID", message, retryable=True)

    def review(self) -> None:
        """Runs when the replay is complete and the code is blocked."""
        replay = self._replay
        if not replay.loop.has_losers:
            self._taken = list(dropwhile(lambda it: not it.is_gathered, self._taken))
            return
        waits = [it for it in replay.open.values() if it.kind == "await" and not it.cancel_entry]
        losing = [it for it in waits if loser_around(it)]
        rivals = [it for it in waits if it not in losing]
        self._taken = [it for it in self._taken if it.is_unused or it.is_gathered]
        for taken in [it for it in self._taken if it.is_unused]:
            # The node can stop the branch of a race at any moment, and would then leave the signal in it.
            if _rival_of(taken.wait, rivals) or any(it.kind == "race" for it in taken.wait.scope.chain()):
                self._take_back(taken)
        for wait in losing:
            is_replaceable = not wait.recorded or "returns_signal" in wait.recorded or is_collected(wait)
            if is_replaceable and _rival_of(wait, rivals):
                wait.cancel_entry = replay.emit_cancel(wait, is_first=True)

    def find_overlooked(self) -> Request | None:
        """A wait whose loser has stored its signal without any effect, before the next round began to wait for it."""
        replay = self._replay
        self._stored = [it for it in self._stored if not it.scope.is_closed]
        for wait in list(self._stored):
            rivals = [it for it in replay.open.values() if it.kind == "await" and it.name == wait.name]
            if _rival_of(wait, [it for it in rivals if not loser_around(it)]):
                self._stored.remove(wait)
                is_finished = wait.task and wait.task.has_finished
                if is_finished and any(map(_is_left_behind, wait.lineage())) and had_no_effect(replay, wait):
                    return wait
        return None

    def give_back_in(self, scope: Scope) -> None:
        """Precedes the entry that ends the scope. `UnreadResults` does the same for a task that is only a step."""
        for taken in self._taken:
            if taken.wait.scope is scope and taken.is_unused and not step_of(taken.holder):
                scope.given_back.add(taken.wait.key)
                self._replay.emit_cancel(taken.wait)

    def _is_abandoned(self, wait: Request) -> bool:
        holder = self._finished.get(wait)
        if holder and (holder.is_abandoned or holder.is_read or not holder._gathers):
            return holder.is_abandoned
        return loser_around(wait) is not None

    def _take_back(self, taken: _Taken) -> None:
        replay = self._replay
        wait, holder = taken.wait, taken.holder
        self._taken.remove(taken)
        self._finished[wait] = holder
        holder.stall_gathers()
        replay.unread.discard(wait)
        wait.scope.given_back.add(wait.key)
        wait.cancel_entry = replay.emit_cancel(wait, is_first=True)
        wait.future = holder.reopen()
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


def _is_left_behind(task: Task) -> bool:
    """True also for a finished loser that only its done-callback has seen."""
    return task.is_abandoned or (task.has_callback and task.has_lost and not (task.readers or task.is_watched))


def _rival_of(loser: Request, waits: list[Request]) -> Request | None:
    def is_rival(wait: Request) -> bool:
        is_same = all(wait.spec.get(field) == loser.spec.get(field) for field in ("target", "key"))
        return is_same and wait.turn > loser.turn

    return next(filter(is_rival, waits), None)
