"""Passes a signal on to the next run, if a listener has only put it into a variable that the code then leaves behind.

This concerns the signals that have arrived since the last step began. They go back to the buffer if trial replays show
that they only came too late:

- Without them, the code continues with the same input.
- It also does if they arrive after the other signals, as they will for the next run. So none has overwritten them.
- It acts differently if they arrive earlier. Otherwise it may have read them, without a need to act.
"""

from collections.abc import Callable, Sequence
from contextlib import closing
from copy import copy
from typing import TYPE_CHECKING

from .. import _json
from .._gen import worker_pb2 as pb
from .background import WAITS, log
from .journal import EFFECTS
from .names import is_internal
from .step import Request, step_of

if TYPE_CHECKING:
    from .replay import Replay

# Bounds the copy of the journal.
MAX_BYTES = 4 << 20
# It exceeds MAX_SIGNALS, so that a trial can move those between two records.
RECORD_BYTES = 400
# A signal that never has an effect would pass from run to run, so their number needs a bound.
MAX_SIGNALS = 100
MAX_SHORTER_TRIALS = 8


class CarryOver:
    def __init__(self, replay: "Replay") -> None:
        self._replay = replay
        # Starts a replay of these steps. None if the function has no signals, and in a trial.
        self.begin_trial: Callable[[Sequence[pb.FunctionStep]], Replay] | None = None
        # The input with which the code has continued as new.
        self.next_input: bytes | None = None
        self._records: dict[str, pb.FunctionStep] = {}
        self._bytes = 0
        self._waits: list[Request] = []
        # The last step, if its body has no input. A trial cannot see what that reads.
        self._closure: Request | None = None
        self._last_seq = 0

    @property
    def has_candidates(self) -> bool:
        return bool(self._waits)

    def note_start(self, request: Request) -> None:
        if request.kind not in WAITS:
            self._waits.clear()
            self._closure = request if request.kind == "inline" and request.input == b"null" else None

    def note_delivery(self, request: Request, result: pb.FunctionStep) -> None:
        task = request.task
        self._last_seq = max(self._last_seq, result.seq)
        if not self.begin_trial or request.scope.parent or is_internal(request.key):
            return
        self.record(_json.encode(request.recorded or request.spec), result)
        if request.enter:
            self._waits.clear()  # The result of a block may depend on them.
        elif request.kind == "await" and request.revocable_seq and task and not (task.is_main or step_of(task)):
            self._waits.append(request)

    def record(self, spec: bytes, result: pb.FunctionStep) -> None:
        self._bytes += RECORD_BYTES + len(result.payload)
        if self._bytes > MAX_BYTES or not self.begin_trial:
            self._records.clear()
            return
        self._records[result.step] = record = pb.FunctionStep()
        record.CopyFrom(result)
        record.spec = spec
        record.is_revocable = False
        # The output of an inline step may have no `seq` yet, so any growing number replaces it.
        record.seq = self._bytes

    def continue_with(self, input: bytes) -> None:
        """Precedes the entry that continues as new."""
        self.next_input = input
        if self._waits and self._bytes > MAX_BYTES:
            message = "the run of execution %s is too long to tell whether the signal of %s has had an effect"
            log.warning(message, self._replay.task.execution_id, self._waits[-1])
            return
        unused: list[Request] = []
        for signal in dict.fromkeys(it.spec["target"] for it in self._waits):
            waits = [it for it in self._waits if it.spec["target"] == signal][-MAX_SIGNALS:]
            waits = self._newest_without_effect(waits, unused)
            if waits and not self._is_overwritten(waits) and self._is_missed(waits):
                unused += waits
        for wait in unused:
            self._replay.emit_cancel(wait)

    def is_idle(self, wait: Request) -> bool:
        """True if, without this signal, the code requests the same steps up to now."""
        replay = self._replay
        if not self.begin_trial or wait.key not in self._records:
            message = "the signal %s for execution %s may be lost: %s has taken it after losing a race"
            log.warning(message, wait.spec["target"], replay.task.execution_id, wait)
            return False
        records = [record for key, record in self._records.items() if key != wait.key]
        with closing(self.begin_trial([*replay.journal.internal.values(), *records])) as trial:
            self._run(trial)
            is_complete = not (trial.failure or trial.is_replaying)
            return is_complete and _open_steps(trial, wait) == _open_steps(replay, wait)

    def _run(self, trial: "Replay") -> None:
        trial.run_turn()
        while not (trial.failure or trial.root.is_closed) and trial.results.deliver_next():
            self._replay.loop.runs += 1  # The watchdog must see the progress.
            trial.run_turn()

    def _newest_without_effect(self, waits: list[Request], unused: list[Request]) -> list[Request]:
        """Only the newest can go back, or their order would change. Two that undo each other have had an effect."""
        found: list[Request] = []
        for count in [*range(1, min(len(waits), MAX_SHORTER_TRIALS + 1)), len(waits)]:
            if not self._is_same(omitted=[*unused, *waits[-count:]]):
                break
            found = waits[-count:]
        return found

    def _is_overwritten(self, waits: list[Request]) -> bool:
        others = [self._seq(it) for it in self._waits if it not in waits]
        last = max(others, default=0)
        return last > self._seq(waits[0]) and not self._is_same(moved=waits, after=max(last, self._seq(waits[-1])))

    def _is_missed(self, waits: list[Request]) -> bool:
        # The listener may be waiting for the lock of a poll.
        if any(it.kind in EFFECTS and not is_internal(it.key) for it in self._replay.open.values()):
            return True
        closure = self._closure and self._records.get(self._closure.key)
        return bool(closure and closure.seq > self._seq(waits[0])) or not self._is_same(moved=waits, after=0)

    def _seq(self, wait: Request) -> int:
        return self._records[wait.key].seq

    def _is_same(self, *, omitted: Sequence[Request] = (), moved: Sequence[Request] = (), after: int = 0) -> bool:
        """Makes a trial in which some signals are missing, or arrive just after the result with this `seq`."""
        assert self.begin_trial
        records = dict(self._records)
        for wait in omitted:
            del records[wait.key]
        for seq, wait in enumerate(moved, after + 1):
            records[wait.key] = record = copy(records[wait.key])
            record.seq = seq
        with closing(self.begin_trial([*self._replay.journal.internal.values(), *records.values()])) as trial:
            self._run(trial)
            is_complete = not (trial.failure or trial.is_replaying) and trial.carry_over._last_seq >= after + len(moved)
            return is_complete and trial.carry_over.next_input == self.next_input


def _open_steps(replay: "Replay", omitted: Request) -> dict[str, object]:
    keys = (key for key in replay.root.open_steps if key != omitted.key and not is_internal(key))
    return {key: replay.open[key].spec.get("digest") for key in keys}
