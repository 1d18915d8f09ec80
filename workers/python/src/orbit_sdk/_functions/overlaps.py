"""Records the steps during which other code has received a signal, so that a release cannot retire them unnoticed.

Without such a step, the code after it would run before the signal, and could read an older value. A replay cannot
find that out itself: the journal does not say when a step began, or where a retired one was in the code.
"""

from typing import TYPE_CHECKING

from .. import _json
from .._gen import worker_pb2 as pb
from .journal import OVERLAP, overlap_key
from .names import blocks_around, is_internal, name_of, name_path
from .step import Request

if TYPE_CHECKING:
    from .replay import Replay


class Overlaps:
    def __init__(self, replay: Replay) -> None:
        self._replay = replay
        # For each name path, the newest wait or step of a listener, and the turn before its result.
        self._newest: dict[str, tuple[Request, int]] = {}
        self._recorded: set[str] = set()

    def note_delivery(self, request: Request, result: pb.FunctionStep) -> None:
        replay = self._replay
        # A test has only one release.
        if replay.is_trial or replay.is_mocked or result.HasField("error_code") or is_internal(request.key):
            return
        if self._newest and request.kind != "iteration" and request.scope.kind != "race" and not request.is_timer:
            self._record(request)
        if request.kind == "await" or replay.listeners.is_of_listener(request):
            self._newest[name_path(request.key)] = request, replay.turn

    def _record(self, step: Request) -> None:
        replay, name = self._replay, name_of(step.key)
        others = (other for other, turn in self._newest.values() if turn >= step.turn and _are_apart(step, other))
        if (other := next(others, None)) is None:
            return
        key = overlap_key(step.scope.key, name)
        if key not in self._recorded and key not in replay.journal.internal:
            self._recorded.add(key)
            spec = {"kind": "value", "source": f"{OVERLAP} of {name} with {name_of(other.key)}"}
            replay.emit(pb.FunctionEntry(action="add", step=key, spec=_json.encode(spec)), step.scope)


def _are_apart(step: Request, other: Request) -> bool:
    """False if retiring `step` removes `other` too, or both handle one signal."""
    is_same_handling = other.kind != "await" and other.handling is step.handling
    return not (is_same_handling or name_of(other.key) == name_of(step.key) or step.key in blocks_around(other.key))
