"""Settles the signal of a helper that has ended with it, if no code reads the helper's result before its scope returns.

The signal goes back to the buffer. It is listed instead if the helper may have stored it, or has slept or read the
clock with it, because a replay without it would not request those steps. A helper that returns None is a listener,
unless it has lost a race. `Losers` gives back the signal of a loser, because that cannot wait for the scope's end.
"""

from dataclasses import dataclass
from typing import TYPE_CHECKING

from .._gen import worker_pb2 as pb
from .loop import Scope, Task
from .outer_writes import writes_when_resumed
from .signals import is_collected
from .step import Request, step_of

if TYPE_CHECKING:
    from .replay import Replay

PAUSES = ("sleep", "sleep_until", "value")


@dataclass(eq=False)
class _Held:
    """A wait, or a block with one, whose result a helper has received."""

    request: Request
    may_be_stored: bool
    has_paused: bool = False


class UnreadHelpers:
    def __init__(self, replay: "Replay") -> None:
        self._replay = replay
        self._held: dict[Task, list[_Held]] = {}
        self._prune_at = 0

    def note_delivery(self, request: Request, result: pb.FunctionStep) -> None:
        is_signal = request.kind == "await" or result.is_revocable
        if not is_signal or result.HasField("error_code") or self._replay.unread.may_have_effect(request):
            return
        if len(self._held) > self._prune_at:
            self._held = {task: it for task, it in self._held.items() if not (task.is_read or task.scope.is_closed)}
            self._prune_at = 2 * len(self._held)
        may_be_stored = False
        for task in request.lineage():
            if task.is_main or task.has_finished:
                return
            writes = writes_when_resumed(task.get_coro())
            if writes.plainly_writes:
                return
            may_be_stored |= writes.may_write
            if not (task.is_read or step_of(task)):
                self._held.setdefault(task, []).append(_Held(request, may_be_stored))
            if task.is_abandoned:
                return

    def note_start(self, request: Request) -> None:
        for task in request.lineage() if self._held else ():
            if request.kind not in PAUSES:
                self._held.pop(task, None)
            for held in self._held.get(task, ()):
                held.has_paused = True

    def settle(self, scope: Scope) -> list[str]:
        """Precedes the entry that returns from the scope. Returns the keys of the waits whose signals it must list."""
        kept = []
        for task in [it for it in self._held if it.scope is scope and it.has_finished]:
            for held in self._held.pop(task):
                request = held.request
                if task.is_abandoned:
                    is_unused = task.has_value if held.may_be_stored else held.has_paused
                    kept += [request] if is_unused else []
                elif not task.has_unread_value or request.key in scope.given_back:
                    continue
                elif held.has_paused or held.may_be_stored or is_collected(request):
                    kept.append(request)
                elif request.revocable_seq:
                    scope.given_back.add(request.key)
                    self._replay.emit_cancel(request)
        return [it.key for it in kept if it.kind == "await"]
