"""Gives `asyncio.as_completed` and `asyncio.wait` the same order in each replay.

Both copy their argument into a set, whose order follows memory addresses. `as_completed` starts coroutines in that
order, and their steps are numbered accordingly. An event loop has no hook for this, so `install` replaces the name
`set` in `asyncio.tasks`. Code on other loops still gets a plain set.
"""

import asyncio
from collections.abc import Iterable, Iterator
from typing import Any

from . import captured
from .loop import Loop
from .task import Task


class OrderedSet(set[Any]):
    """Iterates in the order of insertion. Tasks alone keep the order of their hashes, as in recorded runs."""

    def __init__(self, members: Iterable[Any] = ()) -> None:
        listed = list(members)
        super().__init__(members if isinstance(members, set | frozenset | dict) else listed)
        if type(members) in (set, frozenset):
            listed.sort(key=captured.coroutine_digest)
        self._positions = {id(member): position for position, member in enumerate(listed)}

    def add(self, member: Any) -> None:
        self._positions.setdefault(id(member), len(self._positions))
        super().add(member)

    def pop(self) -> Any:
        if self._has_only_tasks():
            return super().pop()
        self.remove(first := next(iter(self)))
        return first

    def __iter__(self) -> Iterator[Any]:
        if self._has_only_tasks():
            return super().__iter__()
        return iter(sorted(super().__iter__(), key=lambda it: self._positions.get(id(it), len(self._positions))))

    def _has_only_tasks(self) -> bool:
        return all(isinstance(member, Task) for member in super().__iter__())


def install() -> None:
    vars(asyncio.tasks)["set"] = _new_set


def _new_set(members: Iterable[Any] = ()) -> set[Any]:
    return OrderedSet(members) if isinstance(asyncio._get_running_loop(), Loop) else set(members)
