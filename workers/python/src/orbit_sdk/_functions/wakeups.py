"""Follows a consumer from the signal that wakes it until it is idle again.

A consumer is idle when it is back where that signal has woken it. Signals that wake it anywhere else, and those that
it waits for itself, are part of its current item. Until it is idle, it may be at any signal of its backlog:
those whose listeners have run since it was last idle, because they may have filled its queue.
"""

import asyncio
from collections.abc import Iterator
from dataclasses import dataclass, field
from types import CodeType
from typing import TYPE_CHECKING

from .captured import frames_of
from .remaining_work import may_reach, may_return
from .task import Task

if TYPE_CHECKING:
    from .listeners import Handling

Place = tuple[tuple[CodeType, int], ...]


def place_of(task: Task) -> Place:
    return tuple((frame.f_code, frame.f_lasti) for frame in frames_of(task.get_coro()))


def is_at_queue(place: Place) -> bool:
    return bool(place) and place[-1][0] is asyncio.Queue.get.__code__


def queue_of(task: Task) -> object:
    """The `asyncio.Queue` at which the task waits, or None."""
    frames = list(frames_of(task.get_coro()))
    return frames[-1].f_locals["self"] if frames and frames[-1].f_code is asyncio.Queue.get.__code__ else None


@dataclass(eq=False)
class Activity:
    """The signals whose listeners have run in one turn. The list leads forward, so only a wakeup retains it."""

    handlings: list[Handling] = field(default_factory=list)
    later: Activity | None = field(default=None, repr=False)


@dataclass
class Wakeup:
    """The first signal whose handler has woken a task since that was last idle."""

    handling: Handling
    place: Place
    queue: object
    activity: Activity

    def is_idle(self, task: Task) -> bool:
        """A second queue, like any other condition, is a wait in the middle of an item."""
        if (queue := queue_of(task)) is not None:
            return self.queue is None or queue is self.queue or place_of(task) == self.place
        return place_of(task) == self.place

    def is_in_loop(self, task: Task) -> bool:
        """True if the task can come back to this place. A gate before its loop is no such place."""
        shared: list[tuple[CodeType, int, int]] = []
        for (code, target), (current, offset) in zip(self.place, place_of(task), strict=False):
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

    def backlog(self) -> Iterator[Handling]:
        yield self.handling
        it: Activity | None = self.activity
        while it:
            yield from it.handlings
            it = it.later
