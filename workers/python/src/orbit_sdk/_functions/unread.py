"""Gives back the signals of results that no code has read.

The node knows only `seen`, the last delivered result. But a task such as `create_task(ctx.wait_for_signal(…))` can
hold a result that the code never asks for. A `cancel` takes that back, when the code cancels the task or leaves its
scope. In a replay the step is then still open at that point, which the code cannot tell apart.
"""

from functools import partial
from typing import TYPE_CHECKING, Any

from .._gen import worker_pb2 as pb
from .background import WAITS
from .loop import Scope
from .losers import loser_around
from .names import blocks_around
from .step import Request, step_of
from .task import Task

if TYPE_CHECKING:
    from .replay import Replay


class UnreadResults:
    """The revocable results that are queued, or that wait in the task of their step."""

    def __init__(self, replay: Replay) -> None:
        self._replay = replay
        self._requests: dict[Scope, dict[str, Request]] = {}
        # The open blocks whose code has received a signal.
        self._receivers: set[str] = set()

    def receive(self, request: Request, result: pb.FunctionStep) -> None:
        request.revocable_seq = result.seq if result.is_revocable else 0
        if request.revocable_seq and request.future:
            self._requests.setdefault(request.scope, {})[request.key] = request

    def may_have_effect(self, request: Request) -> bool:
        """The code of a block may have put the signal into an outer variable."""
        return bool(request.enter and self._replay.has_outer_writes)

    def is_withheld(self, request: Request) -> bool:
        """True if the code does not get this result once its scope is ending, so that the signal goes back."""
        return bool(request.revocable_seq) and not (request.key in self._receivers and self.may_have_effect(request))

    def note_delivery(self, request: Request) -> None:
        task = request.task
        self._receivers.discard(request.key)
        if request.kind == "await":
            self._receivers.update(blocks_around(request.key))
        if request.revocable_seq and task and step_of(task) is request and not self.may_have_effect(request):
            task.give_back = partial(self._give_back_cancelled, request, task)
        else:
            self.discard(request)

    def discard(self, request: Request) -> None:
        self._requests.get(request.scope, {}).pop(request.key, None)

    def give_back_in(self, scope: Scope, *, is_failure: bool = False) -> None:
        """Precedes the entry that ends the scope.

        The node returns no signal for a failure, although a wait can take one until that entry is applied. So the
        open waits are cancelled too. A redrive reopens a cancelled wait, but no cancelled block.
        """
        replay = self._replay
        replay.losers.give_back_in(scope)
        for request in self.take(scope):
            if not is_failure:
                replay.emit_cancel(request)
            elif request.kind == "await":
                request.cancel_entry = replay.emit_cancel(request)
        for request in (replay.open[key] for key in scope.open_steps):
            if request.inner:
                self.give_back_in(request.inner, is_failure=is_failure)
                self._cancel_losers_in(request.inner)
            elif is_failure and _may_take_signal(request) and replay.is_added(request):
                request.cancel_entry = replay.emit_cancel(request)

    def give_back_beside(self, failed: Scope) -> None:
        """A branch fails its race, and so the other branches."""
        race = failed.parent
        for key in race.open_steps if race and race.kind == "race" else ():
            if (branch := self._replay.open[key].inner) and branch is not failed and not branch.is_closed:
                self.give_back_in(branch, is_failure=True)

    def stop(self, block: Scope) -> None:
        """Precedes the entry that cancels the block."""
        self.give_back_in(block)
        self._cancel_losers_in(block)
        self._replay.kept.stop(block)

    def _cancel_losers_in(self, stopped: Scope) -> None:
        """A loser can take a signal while an action of its block is being sent. The stop would not return that."""
        replay = self._replay
        for wait in (replay.open[key] for key in stopped.open_steps):
            if _may_take_signal(wait) and not wait.revocable_seq and loser_around(wait) and replay.is_added(wait):
                wait.cancel_entry = replay.emit_cancel(wait)

    def take(self, scope: Scope) -> list[Request]:
        """In history order, because a replay receives results in the order of their requests."""
        return sorted(filter(_is_unread, self._requests.pop(scope, {}).values()), key=lambda it: it.revocable_seq)

    def _give_back_cancelled(self, request: Request, task: Task) -> bool:
        """False if a replay, in which the cancel finds an open step, could behave differently."""
        replay = self._replay
        # A step that is recorded after a cancel without effect may depend on the result.
        if replay.is_replaying or request.scope.is_closed or replay.is_void(request.scope):
            return False
        gathers: list[Any] = [*task.gathers(), *task.gathers(return_exceptions=True)]
        members = (step_of(member) for gather in gathers for member in gather._children)
        if (request.enter and replay.results.is_timeout) or not all(it and it.kind in WAITS for it in members):
            return False
        self.discard(request)
        replay.emit_cancel(request)
        return True


def _may_take_signal(request: Request) -> bool:
    """False also for a keyed signal, which cannot go back, and for a direct step of a race, whose result closes it."""
    is_unkeyed_wait = request.kind == "await" and "key" not in request.spec
    return is_unkeyed_wait and request.scope.kind != "race" and not request.cancel_entry


def _is_unread(request: Request) -> bool:
    task = request.task
    return not (task and task.give_back and task.is_read)
