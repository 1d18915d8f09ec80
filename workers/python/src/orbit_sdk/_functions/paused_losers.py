"""Lists the signal of a loser that has slept or read the clock with it, and has then ended without a reader.

Such a signal cannot go back, because a replay without it would not request those recorded steps.
"""

from dataclasses import dataclass

from .._gen import worker_pb2 as pb
from .loop import Scope, Task
from .outer_writes import may_write_when_resumed
from .step import Request

PAUSES = ("sleep", "sleep_until", "value")


@dataclass(eq=False)
class _Held:
    """A signal that a raced task has received."""

    wait: Request
    has_paused: bool = False


class PausedLosers:
    def __init__(self) -> None:
        self._held: dict[Task, _Held] = {}

    def note_delivery(self, request: Request, result: pb.FunctionStep) -> None:
        if request.kind != "await" or result.HasField("error_code"):
            return
        self._held = {task: it for task, it in self._held.items() if _may_stay_unread(task, it)}
        for task in request.lineage():
            if task.is_main or may_write_when_resumed(task.get_coro()):
                return
            if task.is_raced or task.has_lost:
                self._held[task] = _Held(request)
                return

    def note_start(self, request: Request) -> None:
        for task in request.lineage() if self._held else ():
            if request.kind not in PAUSES:
                self._held.pop(task, None)
            elif held := self._held.get(task):
                held.has_paused = True

    def unused_in(self, scope: Scope) -> list[str]:
        """The keys of the waits."""
        ended = (it for task, it in self._held.items() if task.has_finished and task.is_abandoned)
        return [it.wait.key for it in ended if it.has_paused and it.wait.scope is scope]


def _may_stay_unread(task: Task, held: _Held) -> bool:
    return not (task.is_read or held.wait.scope.is_closed or (task.has_finished and not held.has_paused))
