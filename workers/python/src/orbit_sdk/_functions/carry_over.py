"""Finds the signals that a listener has only put into a variable, which `continue_as_new` then leaves behind.

No trial can tell those from signals that the listener has declined, so they stay consumed and the node lists them. This
concerns the signals that have arrived since the last step began, if trial replays show all of this:

- Without them, the code continues with the same input.
- No other signal has overwritten them, or has had the same effect.
- The code acts differently if they arrive earlier. Otherwise it may have read them, without a need to act.
"""

from bisect import bisect_left
from collections.abc import Callable, Sequence
from contextlib import closing
from copy import copy
from typing import TYPE_CHECKING

from .. import _json
from .._gen import worker_pb2 as pb
from .background import WAITS, log
from .names import is_internal
from .step import Request, step_of

if TYPE_CHECKING:
    from .replay import Replay

# Bounds the copy of the journal.
MAX_BYTES = 4 << 20
RECORD_BYTES = 400
# It exceeds the number of records, so that a trial can move any of them between two others.
SEQ_SPACING = MAX_BYTES // RECORD_BYTES + 1


class CarryOver:
    def __init__(self, replay: Replay) -> None:
        self._replay = replay
        # Starts a replay of these steps. None if the function has no signals, and in a trial.
        self.begin_trial: Callable[[Sequence[pb.FunctionStep]], Replay] | None = None
        # The input with which the code has continued as new.
        self.next_input: bytes | None = None
        # The keys of the waits whose signals that input leaves behind.
        self.unused: list[str] = []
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
        record.seq = self._bytes * SEQ_SPACING

    def continue_with(self, input: bytes) -> None:
        """Precedes the entry that continues as new."""
        self.next_input = input
        if self._waits and self._bytes > MAX_BYTES:
            message = "the run of execution %s is too long to tell whether the signal of %s has had an effect"
            log.warning(message, self._replay.task.execution_id, self._waits[-1])
            return
        for signal in dict.fromkeys(it.spec["target"] for it in self._waits):
            waits = self._newest_without_effect([it for it in self._waits if it.spec["target"] == signal])
            if waits and self._is_missed(waits) and not self._reaches_input(waits):
                self.unused += (it.key for it in waits)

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

    def _run(self, trial: Replay) -> None:
        trial.run_turn()
        while not (trial.failure or trial.root.is_closed) and trial.results.deliver_next():
            self._replay.loop.runs += 1  # The watchdog must see the progress.
            trial.run_turn()

    def _newest_without_effect(self, waits: list[Request]) -> list[Request]:
        """The newest comes first, because two that undo each other have had an effect."""
        if not self._is_same(omitted=waits[-1:]):
            return []
        return waits[bisect_left(range(len(waits) - 1), True, key=lambda first: self._is_same(omitted=waits[first:])) :]

    def _reaches_input(self, waits: list[Request]) -> bool:
        """True if they would decide the input, had other signals not overwritten them or done the same."""
        keys = {it.key for it in waits}
        if not (others := [it for it in self._waits if it.key not in keys]):
            return False
        last = self._seq(others[-1])
        if last > self._seq(waits[0]) and not self._is_same(moved=waits, after=max(last, self._seq(waits[-1]))):
            return True
        return self._is_same(omitted=others) and not self._is_same(omitted=self._waits)

    def _is_missed(self, waits: list[Request]) -> bool:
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


def _open_steps(replay: Replay, omitted: Request) -> dict[str, object]:
    keys = (key for key in replay.root.open_steps if key != omitted.key and not is_internal(key))
    return {key: replay.open[key].spec.get("digest") for key in keys}
