"""Trial replays, which show that a late step is an addition, and replaces no recorded step.

A trial runs the code once more and sends nothing. Late steps without a result return None in it.
"""

from collections.abc import Callable
from contextlib import closing
from typing import TYPE_CHECKING

from .._gen import worker_pb2 as pb

if TYPE_CHECKING:
    from .replay import Replay

# These end a loop that repeats a late step until it returns a value.
BASE_ROUNDS = 1000
ROUNDS_PER_STEP = 10


class Trials:
    def __init__(self, begin: Callable[[], "Replay"], recorded_steps: int) -> None:
        self._begin, self._rounds = begin, BASE_ROUNDS + ROUNDS_PER_STEP * recorded_steps
        # The results of the late steps that have run in this activation.
        self.results: dict[str, pb.FunctionStep] = {}
        # One trial covers all late steps on its path, so that a loop does not need one per iteration.
        self._covered: set[str] = set()

    def describe_failure(self, late: str) -> str | None:
        """None if the code requests every recorded step in addition to this late one."""
        if late in self._covered:
            return None
        self._covered.add(late)
        with closing(self._begin()) as trial:
            trial.is_trial = True
            for _ in range(self._rounds):
                trial.advance()
                if trial.failure or not trial.is_replaying:
                    return trial.failure.message if trial.failure else None
                for key in trial.awaited_late_roots():
                    self._covered.add(key)
                    trial.open[key].is_skipped = key not in self.results
                    trial.receive(self.results.get(key) or pb.FunctionStep(step=key))
            return "the code keeps requesting late steps"
