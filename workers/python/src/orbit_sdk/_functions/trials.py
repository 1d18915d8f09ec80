"""Trial replays, which show that a late step is an addition, and replaces no recorded step.

A trial runs the code once more and sends nothing. Late steps without a result return None in it.
"""

from collections import Counter
from collections.abc import Callable
from contextlib import closing
from typing import TYPE_CHECKING

from .._gen import worker_pb2 as pb
from .late import is_prompt
from .names import name_path
from .step import Request

if TYPE_CHECKING:
    from .replay import Replay

# These end a loop that repeats a late step until it returns a value.
BASE_ROUNDS = 1000
ROUNDS_PER_STEP = 10
# Further steps of a loop share the verdict of the last trial.
TRIALS_PER_NAME = 8


class Trials:
    def __init__(self, begin: Callable[[], Replay], recorded_steps: int) -> None:
        self._begin, self._rounds = begin, BASE_ROUNDS + ROUNDS_PER_STEP * recorded_steps
        # The results of the late steps that have run in this activation.
        self.results: dict[str, pb.FunctionStep] = {}
        # One trial covers all late steps on its path, so that a loop does not need one per iteration.
        self._covered: set[str] = set()
        # The verdicts of `has_passed`, by key and by name path.
        self._passed: dict[str, bool] = {}
        self._counts: Counter[str] = Counter()

    def describe_failure(self, late: str) -> str | None:
        """None if the code requests every recorded step in addition to this late one."""
        if late in self._covered:
            return None
        self._covered.add(late)
        return self._run(withheld=None)

    def has_passed(self, late: Request) -> bool:
        """True if the code needs the result of this step to request all recorded ones."""
        path = name_path(late.key)
        self._counts[path] += 1
        if self._counts[path] <= TRIALS_PER_NAME:
            self._passed[path] = self._run(withheld=late.key) is not None
        self._passed[late.key] = self._passed[path]
        return self._passed[path]

    def _run(self, withheld: str | None) -> str | None:
        """Returns the reason why the code has not requested every recorded step."""

        def has_passed(late: Request) -> bool:
            guess = self._passed.get(name_path(late.key), is_prompt(late))
            return late.key != withheld and self._passed.get(late.key, guess)

        with closing(self._begin()) as trial:
            trial.is_trial, trial.inserted.has_passed = True, has_passed
            for _ in range(self._rounds):
                trial.advance()
                if trial.failure or not trial.is_replaying:
                    return trial.failure.message if trial.failure else None
                if not (roots := [key for key in trial.awaited_late_roots() if key != withheld]):
                    return "the code waits for the late step"
                for key in roots:
                    if withheld is None:
                        self._covered.add(key)
                    trial.open[key].is_skipped = key not in self.results
                    trial.receive(self.results.get(key) or pb.FunctionStep(step=key))
            return "the code keeps requesting late steps"
