"""Keeps a signal from going back to the buffer once the code of a block that may change outer state has received it.

The node returns no signal that an action or a further wait for it has followed. Where the code has added neither, the
SDK adds a *marker*: a wait for the same signal, which it cancels at once.

- If the outer state has changed, the marker ends that turn, or precedes the `return` of a nested block.
- Otherwise it precedes the entry with which the code stops the block.
- The node stops a branch of `ctx.race` at any moment. There, the marker follows as soon as the outer state has changed.
  If it comes too late, the code is replayed without the signal.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

from .. import _json
from .._gen import worker_pb2 as pb
from .captured import Snapshot
from .journal import EFFECTS
from .loop import Scope
from .names import blocks_around, digest, name_of
from .signals import is_collected, unhandled_entry
from .step import Request, step_of

if TYPE_CHECKING:
    from .replay import Replay

MARKER = "kept_signal"
ACTIONS = (*EFFECTS, "publish", "attributes", "reply")


@dataclass(eq=False)
class _Receipt:
    """A signal that the result of `step` has brought to the code of its block."""

    step: Request
    wait: str
    signal: str
    before: Snapshot
    # True if the node keeps the signal without a marker.
    is_kept: bool
    # Whether the outer state has changed in the turn in which the code read the result. None until then.
    is_stored: bool | None = None
    # The first step that makes the marker needless, once the node has it.
    follower: Request | None = None

    @property
    def is_read(self) -> bool:
        task = self.step.task
        is_given_back = self.step.cancel_entry and self.step.revocable_seq > self.step.cancel_entry.seen
        return not is_given_back and not (task and step_of(task) and not task.is_read)

    @property
    def is_followed(self) -> bool:
        return bool(self.follower and (self.follower.recorded or self.follower.is_sent))

    @property
    def is_in_race(self) -> bool:
        return any(it.kind == "race" for it in self.step.scope.chain())


class KeptSignals:
    def __init__(self, replay: Replay) -> None:
        self._replay = replay
        self._receipts: list[_Receipt] = []
        # The markers in races that have no result yet, so that the node may have ignored them.
        self._unconfirmed: set[str] = set()
        # The open blocks that have returned after they stored a signal. A cancel would take it back.
        self._returned: set[str] = set()
        # True from a failure until the next step. A signal that is not stored then goes back, for a redrive to use.
        self._follows_failure = False

    def note_delivery(self, request: Request, waits: Iterable[tuple[str, str]]) -> None:
        """Takes the key and the signal of each unkeyed wait that a successful result brings."""
        scope = request.scope
        if self._replay.is_trial or not scope.body or not scope.may_collect:
            return
        for wait, signal in waits:
            is_direct = wait == request.key or (request.kind == "race" and wait.rpartition(".")[0] == request.key)
            is_kept = is_direct and is_collected(request) and not request.revocable_seq
            before = Snapshot(scope.body, self._replay.function.code)
            self._receipts.append(_Receipt(request, wait, signal, before, is_kept))

    def note_step(self, request: Request) -> None:
        self._follows_failure = False
        for it in self._receipts:
            is_same = request.kind == "await" and request.spec["target"] == it.signal
            if (is_same or request.kind in ACTIONS) and it.step.scope in request.scope.chain() and not it.is_followed:
                it.follower = request

    def note_result(self, result: pb.FunctionStep) -> None:
        self._unconfirmed.discard(result.step)

    def has_returned(self, block: Request) -> bool:
        return block.key in self._returned

    def has_missed(self, block: Request, result: pb.FunctionStep) -> bool:
        """Takes a result that is due. True if a branch of this race has lost before its marker was applied."""
        self._returned.discard(block.key)
        self._follows_failure |= result.error_code not in ("", "STEP_CANCELLED")
        missed = {key for key in self._unconfirmed if block.key in blocks_around(key)}
        self._unconfirmed -= missed
        if not missed or block.kind != "race" or result.HasField("error_code"):
            return False
        winner = f"{block.key}.{_json.parse(result.payload)['winner']}@"
        return not all(key.startswith(winner) for key in missed)

    def mark_in_races(self) -> None:
        for it in self._receipts:
            if not it.is_kept and it.is_in_race and it.is_read and it.before.has_changed():
                self._unconfirmed.update(self._mark(it))

    def review(self) -> None:
        """Runs after each turn."""
        self.mark_in_races()
        self._receipts = [it for it in self._receipts if not it.is_followed]
        for it in self._receipts:
            if it.is_stored is None and it.is_read:
                it.is_stored = it.before.has_changed()
                if it.is_stored and not it.follower:
                    self._mark(it)

    def stop(self, block: Scope) -> None:
        """Precedes the entry that stops the block. A signal that it may not have stored becomes an open item."""
        replay = self._replay
        self.mark_in_races()
        receipts = self._take(block)
        # A failure returns no signal, and a redrive continues the block.
        for it in () if any(scope.has_failed for scope in block.chain()) else receipts:
            if self._follows_failure and not (it.is_kept or it.is_stored or it.before.has_changed()):
                continue
            self._mark(it)
            listing = unhandled_entry(replay.root, it.wait)
            is_stored = it.before.has_changed() if it.is_stored is None else it.is_stored
            if not is_stored and listing.step not in replay.journal.internal:
                replay.emit(listing, replay.root)

    def end(self, block: Scope, entry: pb.FunctionEntry) -> None:
        """Precedes the entry with which the code ends the block. A failure returns no signal."""
        self.mark_in_races()
        own = [it for it in self._receipts if it.step.scope is block]
        self._receipts = [it for it in self._receipts if it not in own]
        stored = [it for it in own if it.is_read and not it.is_followed and it.before.has_changed()]
        if entry.action != "return" or not block.parent or not (stored or block.has_stored):
            return
        for it in stored if block.parent.parent else ():
            self._mark(it)
        for scope in block.chain():
            scope.has_stored |= scope.kind != "race"
        self._returned.add(block.key)
        if block.parent.kind == "race" or (block.kind == "iteration" and _json.parse(entry.payload)["done"]):
            self._returned.add(block.parent.key)

    def open_markers(self) -> Iterator[str]:
        """A crash can separate a marker from its cancel, and a redrive can reopen it."""
        for key, step in self._replay.journal.internal.items():
            if name_of(key) == MARKER and not step.HasField("error_code"):
                yield key

    def _take(self, block: Scope) -> list[_Receipt]:
        inside = [it for it in self._receipts if block in it.step.scope.chain()]
        self._receipts = [it for it in self._receipts if it not in inside]
        return [it for it in inside if it.is_read and not it.is_followed]

    def _mark(self, receipt: _Receipt) -> list[str]:
        """Returns the key of the marker, if it is new."""
        replay, scope = self._replay, receipt.step.scope
        key = f"{scope.key}.{MARKER}@g{digest(receipt.wait)}"
        follower = receipt.follower
        is_needless = receipt.is_kept or key in replay.journal.internal or (follower and follower.recorded)
        receipt.is_kept = True
        if is_needless or scope.is_finished or not replay.signals.node_returns:
            return []
        spec = {"kind": "await", "target": receipt.signal, "source": f"{MARKER} of {name_of(receipt.wait)}"}
        if not replay.is_void(scope):
            replay.hold(pb.FunctionEntry(action="add", step=key, spec=_json.encode(spec), seen=0), scope)
            replay.hold(pb.FunctionEntry(action="cancel", step=key, seen=0), scope)
        return [key]


def without_returned(inner: Sequence[pb.FunctionStep], outer: Sequence[pb.FunctionStep]) -> list[pb.FunctionStep]:
    """The steps of finished blocks, without the results that would give a losing branch a signal that went back."""
    steps = {it.step: it for it in (*outer, *inner)}
    omitted = {key for it in inner if _has_gone_back(it) for key in _carriers(it.step, steps)}
    return [pb.FunctionStep(step=it.step, spec=it.spec) if it.step in omitted else it for it in inner]


def _has_succeeded(step: pb.FunctionStep) -> bool:
    return bool(step.seq) and not step.HasField("error_code")


def _has_gone_back(step: pb.FunctionStep) -> bool:
    return _has_succeeded(step) and not step.is_revocable and "returns_signal" in _json.parse(step.spec)


def _carriers(wait: str, steps: dict[str, pb.FunctionStep]) -> list[str]:
    """The wait and the blocks whose results have passed its signal on, if they are in a branch that has lost."""
    carriers, child = [wait], wait
    for key in reversed(blocks_around(wait)):
        block = steps.get(key)
        spec = _json.parse(block.spec) if block else {}
        if "kept_abandoned" in spec:
            break  # A rerun does not say whether a kept wait has its signal.
        if block and _has_succeeded(block):
            if spec.get("kind") == "race" and _json.parse(block.payload)["winner"] != name_of(child):
                return carriers
            carriers += [key] if carriers[-1] == child else []
        child = key
    return []
