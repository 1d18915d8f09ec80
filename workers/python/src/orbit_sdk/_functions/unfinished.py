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
from .wakeups import Wakeup, is_at_queue, place_of

if TYPE_CHECKING:
    from .listeners import Handling
    from .replay import Replay


def unfinished_waits(
    replay: Replay, scope: Scope, is_in_background: Callable[[Task], bool], is_polling: Callable[[Request], bool]
) -> Iterator[str]:
    """The keys of the waits that have taken those signals."""
    tasks = list(_tasks_in(replay, scope))
    if not (handlers := list(filter(is_in_background, tasks))):
        return
    graph = _WaitGraph(replay)
    given_up: set[Task] = set()
    idle: set[Task] = set()
    for task in tasks:
        if task.cancelling():
            given_up.update(graph.tasks_below(task))
        elif task.handling:
            helpers = [it for it in graph.tasks_below(task) if it.handling is task.handling]
            if _has_lost_for(task, task.handling):
                given_up.update(helpers)
            elif graph.is_idle(task):
                idle.update(helpers)
    for task in (it for it in handlers if it not in given_up):
        if task not in idle and (handling := task.interrupted or task.handling):
            yield from (key for it in handling.round for key in it.keys)
        # In the middle of an item, a consumer can look like an idle listener, or be where a later signal has woken it.
        if (wakeup := task.wakeup) and not wakeup.is_idle(task) and (task not in idle or wakeup.is_in_loop(task)):
            steps = [it for it in replay.open.values() if task in it.lineage()]
            is_poll = any(map(is_polling, steps))
            is_gated_poll = is_poll and not is_at_queue(wakeup.place) and not wakeup.is_in_loop(task)
            is_gated_listener = task in idle and _is_of_body(wakeup.handling, scope)
            backlog = _gate_backlog(wakeup, steps) if is_gated_poll or is_gated_listener else wakeup.backlog()
            yield from _listed_keys(task, wakeup.handling, backlog, scope)


def _tasks_in(replay: Replay, scope: Scope) -> Iterator[Task]:
    yield from (task for task in scope.tasks if not task.has_finished)
    for key in scope.open_steps:
        if (inner := replay.open[key].inner) and not inner.is_closed:
            yield from _tasks_in(replay, inner)


def _has_lost_for(task: Task, handling: Handling) -> bool:
    """True if the code that handles this signal has gone on without the task."""
    return task.is_abandoned and not (handling.task and task in handling.task.lineage())


def _gate_backlog(wakeup: Wakeup, open_steps: list[Request]) -> list[Handling]:
    """Code behind a gate may have no queue, so the signals of other listeners count only up to its last step."""
    first = wakeup.handling
    last_turn = max((it.turn for it in open_steps), default=0)
    return [it for it in wakeup.backlog() if first.turn <= it.turn and (it.wait == first.wait or it.turn <= last_turn)]


def _listed_keys(task: Task, first: Handling, handlings: Iterable[Handling], ending: Scope) -> Iterator[str]:
    """Omits the signals of code outside the scope, and those that its body or the consumer has waited for."""
    backlog = [it for it in dict.fromkeys(handlings) if ending in it.scope.chain()]
    own = {it for it in backlog if it.task is task or _is_of_body(it, ending)}
    # The result of a race or a scope has the keys of the waits in it.
    own_keys = {key for it in own for key in it.keys}
    for it in backlog:
        if it not in own:
            yield from (key for key in it.keys if it.wait == first.wait or key not in own_keys)


def _is_of_body(handling: Handling, scope: Scope) -> bool:
    receiver = handling.main_task or handling.task
    return bool(receiver and receiver.is_main and receiver.scope is scope)


class _WaitGraph:
    """Leads from each task to the tasks and steps that it awaits."""

    def __init__(self, replay: Replay) -> None:
        self._open = replay.open
        self._requests = {id(it.future): it for it in replay.open.values() if it.future}

    def tasks_below(self, task: Task) -> list[Task]:
        return [it for it in self._below(task) if isinstance(it, Task)]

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
    if task.wakeup and task.wakeup.is_idle(task):
        return True
    if not task.handling or any(it is task.handling.task for it in task.lineage()):
        return False
    place = place_of(task)
    return is_at_queue(place) or (bool(place) and place == task.woken_at)
