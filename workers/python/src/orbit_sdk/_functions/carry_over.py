"""Passes a signal on to the next run, if a listener has only put it into a variable that the code then leaves behind.

This concerns the signals that have arrived since the last step began. A trial replay omits them. If the code still
continues with the same input, they had no effect, and go back to the buffer.
"""

from collections.abc import Callable, Sequence
from contextlib import closing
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

    @property
    def has_candidates(self) -> bool:
        return bool(self._waits)

    def note_start(self, request: Request) -> None:
        if request.kind not in WAITS:
            self._waits.clear()

    def note_delivery(self, request: Request, result: pb.FunctionStep) -> None:
        task = request.task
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
            # Only the newest can go back, or their order would change.
            counts = [len(waits), *range(min(len(waits) - 1, MAX_SHORTER_TRIALS), 0, -1)]
            unused += next((waits[-n:] for n in counts if self._is_same_without([*unused, *waits[-n:]])), [])
        for wait in unused:
            self._replay.emit_cancel(wait)

    def _is_same_without(self, waits: list[Request]) -> bool:
        assert self.begin_trial
        omitted = {it.key for it in waits}
        steps = [*self._replay.journal.internal.values(), *(v for k, v in self._records.items() if k not in omitted)]
        with closing(self.begin_trial(steps)) as trial:
            trial.run_turn()
            while not (trial.failure or trial.root.is_closed) and trial.results.deliver_next():
                self._replay.loop.runs += 1  # The watchdog must see the progress.
                trial.run_turn()
            return not (trial.failure or trial.is_replaying) and trial.carry_over.next_input == self.next_input
