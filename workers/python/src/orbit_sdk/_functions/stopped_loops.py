"""Finds the loops that are stopped at a step. Any of them may be the consumer of a queue that the SDK does not know.

Once there is one, a publish or an update of attributes does not show that a stored signal is handled. The signal gets
a trial, in which the loop's unfinished work, and what its bodies can reach, are no evidence either.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import TYPE_CHECKING

from .names import name_path
from .outer_writes import own_frames
from .pending_signals import ACTIONS
from .step import Request
from .task import Task
from .unfinished import WaitGraph
from .wakeups import is_looping, leads_to, place_of

if TYPE_CHECKING:
    from .replay import Replay


@dataclass
class StoppedLoop:
    task: Task
    # The key of the step at which it was stopped.
    key: str


class StoppedLoops:
    def __init__(self, replay: Replay) -> None:
        self._replay = replay
        # By the name path of the step.
        self._loops: dict[str, StoppedLoop] = {}

    def __iter__(self) -> Iterator[StoppedLoop]:
        return iter(self._loops.values())

    def note_stop(self, tasks: Iterable[Task]) -> None:
        """Precedes the cancel of these tasks."""
        if self._replay.is_trial or not (loops := list(filter(_is_busy_loop, tasks))):
            return
        graph = WaitGraph(self._replay)
        for task in loops:
            steps = graph.steps_below(task)
            if task.awaits_lock:  # A semaphore may limit the tasks that it starts for its items.
                steps = [it for it in self._replay.open.values() if task in it.lineage()]
            if not _is_listener(task, steps, graph):
                self._loops |= {name_path(it.key): StoppedLoop(task, it.key) for it in steps}

    def note_start(self, request: Request) -> None:
        """A loop that comes back to its step has only given up one round, as after a timeout."""
        if self._loops:
            self._loops.pop(name_path(request.key), None)


def _is_busy_loop(task: Task) -> bool:
    """False for a known consumer that is idle."""
    is_idle = not task.has_items and (task.has_source or (task.wakeup and task.wakeup.is_idle(task)))
    return not is_idle and any(own_frames(task.get_coro())) and is_looping(task)


def _is_listener(task: Task, steps: list[Request], graph: WaitGraph) -> bool:
    """True if each round begins with a signal. A consumer may wait for one too, as a gate or an approval."""
    if next((kind for kind in task.step_turns if kind in ACTIONS or kind == "await"), None) != "await":
        return False
    if any(it.kind == "await" for it in steps):
        return not task.handling or graph.is_idle(task)
    return leads_to(place_of(task), task.woken_at)
