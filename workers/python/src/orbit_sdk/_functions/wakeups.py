"""Follows a consumer from the signal that wakes it until it is idle again.

A consumer is idle when it is back where that signal has woken it. Signals that wake it anywhere else, and those that
it waits for itself, are part of its current item.
"""

import asyncio
from dataclasses import dataclass
from types import CodeType
from typing import TYPE_CHECKING, Any

from .captured import frames_of
from .outer_writes import own_frames
from .remaining_work import has_work_ahead, may_reach, may_return
from .task import Task

if TYPE_CHECKING:
    from .listeners import Handling

Place = tuple[tuple[CodeType, int], ...]


def place_of(task: Task) -> Place:
    return tuple((frame.f_code, frame.f_lasti) for frame in frames_of(task.get_coro()))


def is_looping(task: Task) -> bool:
    return task.scope.kind == "iteration" or any(may_reach(code, offset, offset) for code, offset in place_of(task))


def is_at_queue(place: Place) -> bool:
    return bool(place) and place[-1][0] is asyncio.Queue.get.__code__


def queue_of(task: Task) -> asyncio.Queue[Any] | None:
    """The queue at which the task waits."""
    frames = list(frames_of(task.get_coro()))
    return frames[-1].f_locals["self"] if frames and frames[-1].f_code is asyncio.Queue.get.__code__ else None


def has_steps_ahead(task: Task) -> bool:
    return has_work_ahead([(frame, ()) for frame in own_frames(task.get_coro())])


def is_for_one_item(task: Task) -> bool:
    """True for a task of a consumer that has steps left and can end. A queue or a condition only delays its item."""
    if not task.consumer or (task.is_main and task.scope.kind == "iteration"):
        return False
    return all(may_return(it.f_code, it.f_lasti) for it in own_frames(task.get_coro())) and has_steps_ahead(task)


def consumer_of(task: Task) -> Task | None:
    """The task itself if it gets items, or else the consumer that has started it."""
    wakeup = task.wakeup
    is_woken = wakeup and (not task.consumer or task.scope.kind == "iteration" or wakeup.is_in_loop(task))
    return task if (is_woken or task.has_source) and not is_for_one_item(task) else task.consumer


@dataclass
class Wakeup:
    """The first signal whose handler has woken a task since that was last idle."""

    handling: Handling
    place: Place
    queue: asyncio.Queue[Any] | None
    turn: int

    def is_idle(self, task: Task) -> bool:
        """A second queue, like any other condition, is a wait in the middle of an item."""
        if (queue := queue_of(task)) is not None:
            return self.queue is None or queue is self.queue or place_of(task) == self.place
        return place_of(task) == self.place

    def is_in_loop(self, task: Task) -> bool:
        """True if the task can come back to this place. A gate before its loop is no such place."""
        return leads_to(place_of(task), self.place)


def leads_to(start: Place, end: Place) -> bool:
    shared: list[tuple[CodeType, int, int]] = []
    for (code, target), (current, offset) in zip(end, start, strict=False):
        if code is current:
            shared.append((code, offset, target))
        if code is not current or offset != target:
            break
    for code, offset, target in reversed(shared):
        if may_reach(code, offset, target):
            return True
        if not may_return(code, offset):
            break
    return False
