"""Makes a late step take effect at its place in the code, although its result is at the end of the history.

A late step that the run has passed is *inserted*: no other result is delivered until it has its own. A mark in its
record makes later replays do the same.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from .background import WAITS
from .journal import BLOCKS, SKIPPED
from .step import LATE_MARK, Request

if TYPE_CHECKING:
    from .replay import Replay


def is_prompt(request: Request) -> bool:
    """False for a step that may stay open in the background for the whole run."""
    return request.kind not in (*WAITS, *BLOCKS)


class InsertedSteps:
    def __init__(self, replay: Replay) -> None:
        self._replay = replay
        self._open: dict[str, Request] = {}
        # The late steps that the code has requested in this turn of the replay, and that have no record.
        self.undecided: list[Request] = []
        # The new steps with late="skip" that are not yet added.
        self.skippable: list[Request] = []
        # True if the run has passed this step. A trial has to guess.
        self.has_passed: Callable[[Request], bool] = is_prompt

    def note_recorded(self, request: Request, recorded: dict[str, Any]) -> None:
        if recorded.get("source", "").endswith(LATE_MARK):
            self._open[request.key] = request

    def insert_passed(self) -> None:
        """Runs when the code is blocked."""
        requests, self.undecided = self.undecided, []
        passed = [it for it in requests if self._replay.is_replaying and self._is_passed(it)]
        for request in passed:
            request.spec["source"] += LATE_MARK
            self._open[request.key] = request
        self._replay.amend(set(passed))
        self.decide_skips([it for it in passed if it.late == "skip"])

    def decide_skips(self, requests: list[Request]) -> None:
        """A run has passed a new step if the code is blocked while recorded steps remain."""
        decided = set(requests)
        self.skippable = [it for it in self.skippable if it not in decided]
        for request in requests:
            if self._replay.is_replaying:
                request.is_skipped, request.input = True, b"null"
                request.spec = {"kind": "value", "digest": SKIPPED, "source": request.spec["source"]}
            if request.key in self._replay.open:
                self._replay.add(request)

    def discard(self, key: str) -> bool:
        """True if the step was inserted."""
        return self._open.pop(key, None) is not None

    def awaited(self) -> set[str]:
        """The keys of the innermost inserted steps that can end without another result."""
        if not self._open:
            return set()
        active = [it for it in self._open.values() if self._can_progress(it)]
        return {it.key for it in active} - {scope.key for it in active for scope in it.scope.chain()}

    def _is_passed(self, request: Request) -> bool:
        self._replay.loop.runs += 1  # The watchdog must see the progress of the trials.
        return not request.is_forgotten and self.has_passed(request)

    def _can_progress(self, request: Request) -> bool:
        """False for a block whose code waits for other code, as at a lock."""
        if not request.inner or request.inner.is_closed or request.key in self._replay.decided:
            return True
        steps = (self._replay.open[key] for key in request.inner.open_steps)
        return any(map(self._can_progress, steps)) if request.inner.open_steps else not request.inner.tasks
