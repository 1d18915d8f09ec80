"""Lists the signals that a stopped consumer may hold.

The SDK cannot see which signals are in which queue. So a run has one *backlog*: the signals that its background code
has received since all of that code was last idle at once. If a consumer is stopped in the middle of an item, the whole
backlog is listed, except the signals that the main code or that consumer has waited for itself.

`wakeups` finds the consumers that a signal has woken, and `queues` those whose code takes from a queue of signals.
`stopped_loops` covers the signals that those miss.
"""

import asyncio
from collections.abc import Callable, Iterable
from types import CodeType
from typing import TYPE_CHECKING, Any
from weakref import WeakSet

from .background import WAITS
from .loop import Scope
from .names import name_path, with_earlier_instances
from .queues import Queues
from .signals import unhandled_entry
from .step import Request
from .task import Task, current_task
from .unfinished import Idleness, tasks_in
from .wakeups import Wakeup, consumer_of, has_steps_ahead, is_looping, queue_of

if TYPE_CHECKING:
    from .listeners import Handling
    from .replay import Replay


class Backlog:
    def __init__(self, replay: Replay) -> None:
        self._replay = replay
        self._handlings: dict[Handling, None] = {}
        # The closed blocks whose signals cannot be in a queue.
        self._isolated: WeakSet[Scope] = WeakSet()
        # The tasks that were not idle at their last review, and those that have run since.
        self._busy: set[Task] = set()
        self._resumed: WeakSet[Task] = WeakSet()
        # The queues at which background signals have woken a consumer.
        self._signal_queues: WeakSet[asyncio.Queue[Any]] = WeakSet()
        self._queues = Queues(replay)
        # The consumers that a timeout has interrupted. It has stopped those that do not go on with their queue.
        self._interrupted: dict[Task, None] = {}
        # The tasks that other code has cancelled.
        self._cancelled: WeakSet[Task] = WeakSet()
        # The turn in which the newest result was requested, and the task that it has interrupted as a timeout.
        self._request_turn = 0
        self._timed_out: Task | None = None
        # The keys of the waits that are listed or due.
        self.listed: set[str] = set()
        # The waits to list if the function goes on, with the scope of each.
        self._due: dict[str, Scope] = {}

    def add(self, handling: Handling) -> None:
        """The direct step of a race has no task. The result of the race brings its signal."""
        if handling.task and self._is_background(handling) and not self._replay.is_trial:
            self._handlings[handling] = None

    def note_delivery(self, request: Request) -> None:
        self._request_turn, self._timed_out = request.turn, None

    def wake(self, task: Task, wakeup: Wakeup) -> None:
        if wakeup.queue and self._is_background(wakeup.handling):
            self._signal_queues.add(wakeup.queue)
        task.wakeup = wakeup

    def note_resume(self, task: Task) -> None:
        self._queues.note_resume(task, self._signals_of(task))
        if task.handling or task.wakeup or task.consumer:
            self._resumed.update(task.lineage())
        # A listener can queue a signal after it has looked idle, for example at a timeout.
        for handling in (task.interrupted, task.handling):
            if handling and handling.is_owned_by(task) and handling not in self._handlings:
                for it in handling.round:
                    self.add(it)

    def note_cancel(self, task: Task, caller: CodeType) -> None:
        """A consumer is not stopped if it gives up one of its own steps or tasks."""
        is_timeout = caller is asyncio.Timeout._on_timeout.__code__  # type: ignore[attr-defined]
        self._timed_out = task if is_timeout else self._timed_out
        is_own_group = caller is asyncio.TaskGroup._on_task_done.__code__
        if task.scope.is_closed or is_own_group or task is current_task():
            return
        self._find_consumers()
        self._replay.stopped_loops.note_stop([task])
        if not self._handlings:
            return
        consumer, canceller = consumer_of(task), current_task() or self._timed_out
        scope = (canceller or task).scope
        if (queue := queue_of(task)) and queue.qsize():
            self._make_due([task], scope)  # It was woken, but has not run yet.
        if is_timeout and task.has_items and self._queues.is_in_loop(task):
            self._interrupted[task] = None
        if not consumer or (is_timeout and not (consumer.wakeup and self._request_turn < consumer.wakeup.turn)):
            return
        is_own = task is not consumer and (not canceller or consumer_of(canceller) is consumer)
        if is_own and (consumer not in self._cancelled or task.is_raced):
            return
        self._cancelled.add(task)
        idleness = Idleness(self._replay, task.lineage())
        if self._is_in_item(task, idleness) and self._may_take_signals(consumer, scope):
            self._make_due([task], scope)

    def stop(self, scope: Scope) -> None:
        """Precedes the close of a block that has not returned."""
        if not (around := scope.parent) or around.is_closed:
            return
        self._find_consumers()
        self._replay.stopped_loops.note_stop(tasks_in(self._replay, scope))
        if self._handlings:
            self._make_due(self._stopped_in(scope, lambda _, it: self._may_take_signals(it, around)), around)

    def end(self, scope: Scope, is_handler: Callable[[Task], bool], ending: Task | None) -> None:
        """Precedes the entry that returns from the scope."""

        def is_stopped(task: Task, consumer: Task) -> bool:
            wakeup = task.wakeup if task is consumer else None
            if task is ending or (wakeup and task in self._cancelled and not wakeup.is_in_loop(task)):
                return False
            has_source = task.has_items or (task is not consumer and consumer.is_taker)
            return has_source or bool(wakeup and wakeup.queue in self._signal_queues) or is_handler(task)

        self._find_consumers()
        self._replay.stopped_loops.note_stop(it for it in tasks_in(self._replay, scope) if it is not ending)
        self._make_due(self._stopped_in(scope, is_stopped), scope)

    def list_due(self, ending: Scope) -> None:
        """The function's own scope gets the entries, because the node ignores those of a block that it has stopped."""
        replay = self._replay
        for wait in (key for key, scope in self._due.items() if key not in scope.given_back):
            listing = unhandled_entry(replay.root, wait)
            if replay.journal.internal.keys().isdisjoint([listing.step, unhandled_entry(ending, wait).step]):
                replay.emit(listing, replay.root)
        self._due.clear()

    def close(self, scope: Scope) -> None:
        """A replay skips a block that has changed no outer state. Only its result can pass its signals on."""
        if self._handlings and scope.body:
            may_have_written = self._replay.has_outer_writes or scope.kind == "iteration"
            if not (may_have_written and scope.may_collect):
                self._isolated.add(scope)

    def review(self) -> None:
        """Runs after each turn."""
        self._find_consumers()
        for task in [it for it in self._interrupted if it.has_finished or not it.cancelling()]:
            del self._interrupted[task]
            if not task.scope.is_closed and not self._queues.is_in_loop(task):
                self._make_due([task], task.scope)
        # If a failure ends the function, a redrive continues its consumers.
        root = self._replay.root
        blocks = (it.inner for it in self._replay.open.values() if it.inner)
        if self._due and not root.is_closed and not any(it.has_failed for it in blocks):
            self.list_due(root)
        if self._handlings and self._is_all_idle():
            self._handlings.clear()
        self._queues.forget_taken_signals()

    def _signals_of(self, task: Task) -> dict[Handling, None] | None:
        """The signals that the task may put into a queue. A consumer may pass on any of the backlog."""
        if self._replay.is_trial:
            return None
        if task.consumer or task.has_items or (task.has_source and not task.is_main_code):
            return self._handlings or None
        own = [it for it in (task.interrupted, task.handling) if it and self._is_background(it)]
        return dict.fromkeys(it for handling in own for it in handling.round) or None

    def _find_consumers(self) -> None:
        self._handlings |= self._queues.review()

    def _is_background(self, handling: Handling | None) -> bool:
        return bool(handling and not handling.is_of_body(self._replay.root))

    def _may_take_signals(self, task: Task, stopping: Scope) -> bool:
        """False for code that an event has woken for a single job, or that only the main code gives work."""
        if task.is_taker:
            return True
        if not (wakeup := task.wakeup) or wakeup.queue:
            return bool(wakeup and wakeup.queue in self._signal_queues)
        if not task.parent or wakeup.handling.is_of_main(stopping):
            return False
        return wakeup.is_in_loop(task) if task.is_main_code else is_looping(task)

    def _is_all_idle(self) -> bool:
        if self._queues.has_busy_consumer or any(it.qsize() for it in self._signal_queues):
            return False
        if any(it not in self._resumed and not it.is_abandoned for it in self._busy):
            return False
        tasks = [it for it in {*self._busy, *self._resumed} if not it.has_finished]
        idleness = Idleness(self._replay, tasks)
        self._busy = {it for it in tasks if self._is_busy(it, idleness)}
        self._resumed.clear()
        return not self._busy

    def _is_busy(self, task: Task, idleness: Idleness) -> bool:
        if task.is_main_code:
            return self._may_take_signals(task, task.scope) and self._is_in_item(task, idleness)
        receiver = task.handling and task.handling.receiver
        if receiver and not receiver.is_main_code and idleness.is_handling(task):
            return True
        if not (consumer := consumer_of(task)) or not self._is_in_item(task, idleness):
            return False
        return consumer is task or (task not in idleness.given_up and self._may_take_signals(consumer, task.scope))

    def _stopped_in(self, scope: Scope, is_stopped: Callable[[Task, Task], bool]) -> list[Task]:
        """The tasks that are in the middle of an item. A consumer outside the scope goes on with its own."""
        interrupted = [it for it in self._interrupted if scope in it.scope.chain()]
        running = current_task() if self._replay.loop.is_running() else None
        tasks = [it for it in tasks_in(self._replay, scope) if it is not running]
        consumers = {task: it for task in tasks if (it := consumer_of(task)) and scope in it.scope.chain()}
        if not consumers:
            return interrupted
        idleness = Idleness(self._replay, tasks)
        candidates = (task for task, it in consumers.items() if task is it or task not in idleness.given_up)
        return interrupted + [
            it for it in candidates if self._is_in_item(it, idleness) and is_stopped(it, consumers[it])
        ]

    def _is_in_item(self, task: Task, idleness: Idleness) -> bool:
        if task.has_items:
            return True
        if consumer_of(task) is not task:
            if task.handling:
                return task not in idleness.idle
            return has_steps_ahead(task) or any(it.kind not in WAITS for it in idleness.graph.steps_below(task))
        if not (wakeup := task.wakeup) or wakeup.is_idle(task):
            return False
        if task not in idleness.idle:
            return True
        # At a wait for a signal, a consumer looks like a listener that the main code has enabled with an event.
        if wakeup.queue is None and (receiver := wakeup.handling.receiver) and receiver.is_main_code:
            since = max((it.turn for it in self._replay.open.values() if task in it.lineage()), default=0)
            if not any(it.turn <= since and not it.is_received_by(task) for it in self._handlings):
                return False
        return wakeup.is_in_loop(task)

    def _make_due(self, stopped: Iterable[Task], scope: Scope) -> None:
        """The code in `scope` has stopped these tasks."""
        if not (consumers := list(dict.fromkeys(consumer_of(it) or it for it in stopped))):
            return
        first = (it.wakeup.handling for it in consumers if it.wakeup)
        handlings = (
            it
            for it in (*first, *self._handlings)
            if it.scope not in self._isolated and not it.is_of_main(scope)
            if not all(map(it.is_received_by, consumers))
        )
        self._due |= {key: it.scope for it in handlings for key in _keys_of(it) if key not in self.listed}
        self.listed.update(self._due)


def _keys_of(handling: Handling) -> list[str]:
    """The result of a block names only the newest wait of each name."""
    if all(name_path(it) == handling.wait for it in handling.keys):
        return handling.keys
    return [key for it in handling.keys for key in with_earlier_instances(it)]
