"""Settles the signal of a helper that has ended with it, if no code reads the helper's result before its scope returns.

The signal is handled only if the helper has begun a step for it, or is a listener. It goes back to the buffer if the
helper has done nothing else with it. Otherwise it is listed. That includes a helper that has waited again or read the
clock, because a replay without the signal would not request those steps. `Losers` gives back the signal of a loser's
own wait, because that cannot wait for the scope's end.
"""

import dis
import functools
from dataclasses import dataclass
from itertools import pairwise
from types import CodeType
from typing import TYPE_CHECKING

from .._gen import worker_pb2 as pb
from .loop import Scope, Task
from .outer_writes import writes_when_resumed
from .signals import is_collected
from .step import Request, step_of

if TYPE_CHECKING:
    from .replay import Replay

PAUSES = ("await", "sleep", "sleep_until", "value")
STORES = ("publish", "attributes")
CONSTANT_LOADS = ("LOAD_CONST", "LOAD_COMMON_CONSTANT", "LOAD_SMALL_INT")


@dataclass(eq=False)
class _Held:
    """A wait, or a block with one, whose result a helper has received."""

    request: Request
    # The keys of the waits that have taken the signals.
    takers: list[str]
    helper_code: CodeType | None
    has_written: bool
    may_be_stored: bool
    has_paused: bool = False

    def is_unused_by(self, helper: Task) -> bool:
        """False for a listener. That returns None, or only a constant after it has changed outer state."""
        has_value = helper.has_value if helper.is_abandoned else helper.has_unread_value
        if self.has_written:
            return has_value and not (self.helper_code and _returns_constants(self.helper_code))
        return has_value or (helper.is_abandoned and not self.may_be_stored)

    @property
    def may_go_back(self) -> bool:
        return not (self.has_written or self.may_be_stored or self.has_paused or is_collected(self.request))


class UnreadHelpers:
    def __init__(self, replay: Replay) -> None:
        self._replay = replay
        self._held: dict[Task, list[_Held]] = {}
        self._prune_at = 0

    def note_delivery(self, request: Request, result: pb.FunctionStep) -> None:
        is_signal = request.kind == "await" or result.is_revocable
        if not is_signal or result.HasField("error_code"):
            return
        if len(self._held) > self._prune_at:
            self._held = {task: it for task, it in self._held.items() if not (task.is_read or task.scope.is_closed)}
            self._prune_at = 2 * len(self._held)
        has_written = may_be_stored = self._replay.unread.may_have_effect(request)
        for task in request.lineage():
            if task.is_main or task.has_finished:
                return
            writes = writes_when_resumed(coroutine := task.get_coro())
            has_written |= writes.plainly_writes
            may_be_stored |= writes.may_write
            if not (task.is_read or step_of(task)):
                code = getattr(coroutine, "cr_code", None)
                held = _Held(request, [*self._replay.listeners.takers], code, has_written, may_be_stored)
                self._held.setdefault(task, []).append(held)
            if task.is_abandoned:
                return

    def note_start(self, request: Request) -> None:
        for task in request.lineage() if self._held else ():
            if request.kind not in (*PAUSES, *STORES):
                self._held.pop(task, None)
            elif task in self._held:
                # One entry suffices from here on, and a listener may wait again for ever.
                first, *later = self._held[task]
                self._held[task] = [first]
                first.has_paused = True
                first.has_written |= request.kind in STORES
                for it in later:
                    first.takers += it.takers
                    first.has_written |= it.has_written
                    first.may_be_stored |= it.may_be_stored

    def settle(self, scope: Scope) -> list[str]:
        """Precedes the entry that returns from the scope. Returns the keys of the waits whose signals it must list."""
        kept = []
        for task in [it for it in self._held if it.scope is scope and it.has_finished]:
            for held in self._held.pop(task):
                request = held.request
                if request.key in scope.given_back or not held.is_unused_by(task):
                    continue
                if not held.may_go_back:
                    kept += held.takers
                elif request.revocable_seq and not (task.is_abandoned and request.kind == "await"):
                    scope.given_back.add(request.key)
                    self._replay.emit_cancel(request)
        return kept


@functools.lru_cache(maxsize=1000)
def _returns_constants(code: CodeType) -> bool:
    pairs = pairwise(dis.get_instructions(code))
    returns = [(before, it) for before, it in pairs if it.opname == "RETURN_VALUE"]
    return all(before.opname in CONSTANT_LOADS and not it.is_jump_target for before, it in returns)
