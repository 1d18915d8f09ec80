"""Finds the signals whose handling the end of a scope cuts short, so that the node lists them as open items.

A task that has taken on a signal is still handling it, whatever it is blocked on, unless it is *idle*: it is back at
a wait for a signal that it has received, it waits for another signal and has no `remaining_work`, or it is a consumer
that is back where it gets its work. Nor does a task count that the code has given up.
"""

from collections.abc import Callable, Iterable, Iterator
from typing import TYPE_CHECKING, Any

from .captured import frames_of
from .loop import Scope
from .names import name_path
from .remaining_work import has_work
from .step import LIBRARY_MODULES, Request
from .task import Task, WatchedGather
from .wakeups import is_at_queue, is_for_one_item, place_of

if TYPE_CHECKING:
    from .listeners import Handling
    from .replay import Replay


def unfinished_waits(replay: Replay, scope: Scope, is_in_background: Callable[[Task], bool]) -> Iterator[str]:
    """The keys of the waits that have taken those signals."""
    tasks = list(tasks_in(replay, scope))
    if not (handlers := list(filter(is_in_background, tasks))):
        return
    for task in filter(Idleness(replay, tasks).is_handling, handlers):
        if handling := task.interrupted or task.handling:
            yield from (key for it in handling.round for key in it.keys)


def tasks_in(replay: Replay, scope: Scope) -> Iterator[Task]:
    yield from (task for task in scope.tasks if not task.has_finished)
    for key in scope.open_steps:
        if (inner := replay.open[key].inner) and not inner.is_closed:
            yield from tasks_in(replay, inner)


class Idleness:
    """The state of some tasks, and of the helpers that they await."""

    def __init__(self, replay: Replay, tasks: Iterable[Task]) -> None:
        graph = self.graph = WaitGraph(replay)
        self.given_up: set[Task] = set()
        self.idle: set[Task] = set()
        for task in tasks:
            if task.cancelling():
                self.given_up.update(graph.tasks_below(task))
            elif task.handling:
                helpers = [it for it in graph.tasks_below(task) if it.handling is task.handling]
                if _has_lost_for(task, task.handling):
                    self.given_up.update(helpers)
                if graph.is_idle(task):
                    self.idle.update(helpers)

    def is_handling(self, task: Task) -> bool:
        return task not in self.idle and task not in self.given_up


def _has_lost_for(task: Task, handling: Handling) -> bool:
    """True if the code that handles this signal has gone on without the task."""
    return task.is_abandoned and not (handling.task and task in handling.task.lineage())


class WaitGraph:
    """Leads from each task to the tasks and steps that it awaits."""

    def __init__(self, replay: Replay) -> None:
        self._open = replay.open
        self._requests = {id(it.future): it for it in replay.open.values() if it.future}

    def tasks_below(self, task: Task) -> list[Task]:
        return [it for it in self._below(task) if isinstance(it, Task)]

    def steps_below(self, task: Task) -> list[Request]:
        """Without the open blocks, which their own steps stand for."""
        return [it for it in self._below(task) if isinstance(it, Request) and not it.inner]

    def is_idle(self, task: Task) -> bool:
        tasks = self.tasks_below(task)
        if any(map(_is_idle_consumer, tasks)):
            return True
        waits = [it for it in self._below(task) if isinstance(it, Request) and _is_listening(it)]
        if not waits or not task.handling or any(map(task.handling.is_repeated_by, waits)):
            return bool(waits)
        return not any(map(_has_remaining_work, tasks))

    def _below(self, task: Task) -> Iterator[Task | Request]:
        seen: set[int] = set()
        pending: list[Any] = [task]
        while pending:
            node = pending.pop()
            if id(node := self._requests.get(id(node), node)) in seen:
                continue
            seen.add(id(node))
            if isinstance(node, Request):
                yield node
                if inner := node.inner:
                    pending += (it for it in inner.tasks if it.is_main)
                    pending += (self._open[key] for key in inner.open_steps if inner.kind == "race")
            elif isinstance(node, Task) and not node.has_finished:
                yield node
                pending += _awaited_by(node)
            elif isinstance(node, WatchedGather):
                pending += node._children


def _awaited_by(task: Any) -> list[object]:
    """Only the frames of asyncio's combinators say which tasks they wait for."""
    frames = list(frames_of(task.get_coro()))
    is_combinator = frames and frames[-1].f_globals.get("__name__") in ("asyncio.tasks", "asyncio.taskgroups")
    names = frames[-1].f_locals if is_combinator else {}
    return [task._fut_waiter, names.get("fut"), *names.get("fs", ()), *getattr(names.get("self"), "_tasks", ())]


def _is_listening(request: Request) -> bool:
    """A keyed wait that follows another signal expects an answer for that one."""
    is_answer = "key" in request.spec and request.handling and request.handling.wait != name_path(request.key)
    return bool(request.revocable_seq) or (request.kind == "await" and not is_answer)


def _has_remaining_work(task: Task) -> bool:
    origins = iter(task.woken_at)
    for frame in frames_of(task.get_coro()):
        code, offset = next(origins, (None, None))
        if code is not frame.f_code or offset != frame.f_lasti:
            origins = iter(())  # The inner frames have begun since.
            is_own = not frame.f_globals.get("__name__", "").startswith(LIBRARY_MODULES)
            if is_own and has_work(frame, offset if code is frame.f_code else None):
                return True
    return False


def _is_idle_consumer(task: Task) -> bool:
    if is_for_one_item(task):
        return False
    if task.wakeup and task.wakeup.is_idle(task):
        return True
    if task.handling and task.handling is task.item_signal and task.has_source and not task.has_items:
        return True
    if not task.handling or any(it is task.handling.task for it in task.lineage()):
        return False
    place = place_of(task)
    return is_at_queue(place) or (bool(place) and place == task.woken_at)
