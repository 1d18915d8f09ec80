"""Recognises a consumer by its code, whether or not it has ever waited for its queue.

A *queue* is a collection that has grown while a handler of a background signal, or a consumer, was running. Any other
task whose code takes items from it is a consumer.
"""

from dataclasses import dataclass, field
from functools import cached_property
from types import FrameType
from typing import TYPE_CHECKING

from .background import WAITS
from .outer_writes import own_frames
from .reach import Collection, Reach
from .remaining_work import flow_of, has_work_ahead
from .takes import Take, takes_from
from .task import Task, current_task
from .unfinished import WaitGraph, tasks_in
from .wakeups import is_for_one_item, is_looping, queue_of

if TYPE_CHECKING:
    from .listeners import Handling
    from .replay import Replay

# Beyond this, the queue that has grown longest ago is forgotten.
MAX_QUEUES = 64


@dataclass(eq=False)
class Queue:
    collection: Collection
    size: int
    # The first task that has filled it, and whether another one has.
    filler: Task
    is_shared: bool = False
    # The signals that have filled it since it was empty.
    signals: dict[Handling, None] = field(default_factory=dict)

    def is_open_to(self, task: Task) -> bool:
        """False for a task's own list, such as the batch of a listener."""
        return self.is_shared or self.filler is not task


class Queues:
    def __init__(self, replay: Replay) -> None:
        self._replay = replay
        self._queues: list[Queue] = []
        self._sources: dict[Task, list[Source]] = {}
        # The tasks that have run since the last review.
        self._resumed: dict[Task, None] = {}
        # True if any task may have become a consumer since then.
        self._has_new_queue = False
        self._running: Task | None = None
        # The collections that the running task may fill, with their sizes, and the signals that it may put there.
        self._watched: dict[Collection, int] = {}
        self._signals: dict[Handling, None] | None = None
        # The signals of the queues that have lost an item since the last review.
        self._taken: dict[Handling, None] = {}

    @property
    def has_busy_consumer(self) -> bool:
        return any(task.has_items for task in self._sources)

    def is_in_loop(self, task: Task) -> bool:
        """True if the task can go on with its queue."""
        return any(it.is_repeated for it in self._sources.get(task, ()))

    def note_resume(self, task: Task, signals: dict[Handling, None] | None) -> None:
        """`signals` is None if the task has none to pass on."""
        self._note_sizes()
        turn = self._replay.turn
        if task.created_turn == turn and (parent := task.parent) and parent.is_taker:
            # The main code has other work too. Only what it starts at once is for the item.
            is_for_item = not parent.is_main_code or (parent.take_turn == turn and not task.is_main)
            task.consumer = parent if is_for_item else task.consumer
        if task.has_items and task.handling and task.handling.turn == turn and task.handling.is_received_by(task):
            task.item_signal = task.handling
        self._resumed[task], self._running, self._signals, self._watched = None, task, signals, {}
        # A new task may turn out to be a consumer that passes its items on.
        if signals is not None or (self._queues and task.created_turn == turn):
            # Until a task has begun the body of its block, only its creator shows that code.
            owner = next((it for it in task.lineage() if any(own_frames(it.get_coro()))), task)
            self._watched = {it: it.size for it in Reach(owner.get_coro()).collections.values()}

    def review(self) -> dict[Handling, None]:
        """Updates the consumers. Returns the signals that they may hold, or have left in their queues."""
        self._note_sizes()
        replay = self._replay
        running = current_task() if replay.loop.is_running() else None
        tasks = [*self._resumed, *(tasks_in(replay, replay.root) if self._has_new_queue else ())]
        self._resumed, self._has_new_queue = {running: None} if running else {}, False
        for task in (it for it in dict.fromkeys(tasks) if it is not running):
            self._sources.pop(task, None)
            task.has_source = task.has_items = False
            if sources := self._sources_of(task):
                self._sources[task], task.has_source = sources, True
        signals, self._taken = self._taken, {}
        graph = WaitGraph(replay) if self._sources else None
        for task, sources in self._sources.items():
            if graph and task is not running:
                busy = [it for it in sources if it.has_items(task, graph)]
                task.has_items = bool(busy)
                for source in busy:
                    signals |= source.queue.signals
                    # A list that is only read never gets empty.
                    if not source.is_drained:
                        source.queue.signals.clear()
        return signals

    def forget_taken_signals(self) -> None:
        """Follows the last review of a turn."""
        for queue in (it for it in self._queues if not it.size):
            queue.signals.clear()

    def _note_sizes(self) -> None:
        """Attributes the changes since the last call to the task that has resumed last."""
        if not (task := self._running):
            return
        turn = self._replay.turn
        for queue in self._queues:
            if queue.collection.size < queue.size and queue.is_open_to(task):
                task.take_turn = turn
                self._taken |= queue.signals
        for collection, size in self._watched.items():
            if collection.size > size and (self._signals is not None or task.take_turn == turn):
                self._fill(collection, task)
            self._watched[collection] = collection.size
        for queue in self._queues:
            queue.size = queue.collection.size

    def _fill(self, collection: Collection, task: Task) -> None:
        known = next((it for it in self._queues if it.collection.is_same(collection)), None)
        queue = known or Queue(collection, 0, task)
        self._has_new_queue |= not known or (queue.filler is not task and not queue.is_shared)
        queue.is_shared |= queue.filler is not task
        queue.signals |= self._signals or {}
        if task.take_turn:
            queue.signals |= self._taken
        self._queues = [*(it for it in self._queues if it is not queue), queue][-MAX_QUEUES:]

    def _sources_of(self, task: Task) -> list[Source]:
        queues = [it for it in self._queues if it.is_open_to(task)]
        if not queues or is_for_one_item(task) or not (frames := list(own_frames(task.get_coro()))):
            return []
        reach = Reach(task.get_coro())
        sources = [
            Source(queue, it, [Position(frame, takes_from(it, frame.f_code, reach)) for frame in frames])
            for queue in queues
            for it in reach.collections.values()
            if it.is_same(queue.collection)
        ]
        if repeated := [it for it in sources if it.is_repeated]:
            return repeated
        # Code that takes only once holds its item, unless that was a gate before its real work.
        is_function = task.is_main and not task.scope.parent
        return [] if is_function or task.wakeup else [it for it in sources if it.may_have_taken]


class Position:
    """The await of a frame, relative to the takes of its code."""

    def __init__(self, frame: FrameType, takes: list[Take]) -> None:
        self.frame = frame
        self._flow = flow_of(frame.f_code)
        self._now = self._flow.await_at(frame.f_lasti)
        # A `for` loop holds no item once it has ended.
        self.takes = [it for it in takes if not it.body or self._now in it.body]
        # The take at this await has no item yet, or is that of an inner frame.
        self._others: set[int | None] = {it.position for it in self.takes if it.position != self._now}

    @cached_property
    def is_repeated(self) -> bool:
        """True if the code can go on to a take that may run more than once."""
        ahead = self._flow.after(self._now, set()) if self.takes else set()
        return any(
            it.body or (it.position in ahead and (it.is_call or it.position in self._flow.after(it.position, set())))
            for it in self.takes
        )

    @cached_property
    def may_have_taken(self) -> bool:
        """False if the code must pass this await before any take."""
        return bool(self._others and self._others & self._flow.after(0, {self._now}))

    @cached_property
    def must_have_taken(self) -> bool:
        """True if each way to this await passes a take of its loop. One before the loop may be a gate."""
        takes = self._others & self._flow.after(self._now, set()) | {it.position for it in self.takes if it.body}
        return self._now in self._flow.after(0, set()) - self._flow.after(0, takes)


@dataclass
class Source:
    """A queue from which a task takes items, with the position of each of its frames."""

    queue: Queue
    collection: Collection
    positions: list[Position]

    @property
    def is_repeated(self) -> bool:
        return any(it.is_repeated for it in self.positions)

    @property
    def may_have_taken(self) -> bool:
        return any(it.may_have_taken for it in self.positions)

    @property
    def is_drained(self) -> bool:
        """True if the task removes the items that it takes."""
        return any(take.removes for it in self.positions for take in it.takes)

    def has_items(self, task: Task, graph: WaitGraph) -> bool:
        """True if the task may be in the middle of an item, or has left some in the queue."""
        queues = [queue for it in graph.tasks_below(task) if (queue := queue_of(it)) is not None]
        steps = graph.steps_below(task)
        must_have_taken = any(it.must_have_taken for it in self.positions)
        if any(it is self.collection.value for it in queues):
            return must_have_taken or self.collection.size > 0
        # Such code gets its work from that wait, like a listener that removes an entry from a cart.
        if not self.may_have_taken and (queues or any(it.kind == "await" for it in steps)):
            return False
        if task.wakeup and task.wakeup.is_idle(task) and not must_have_taken:
            return False
        # Code that takes only once would leave the other items anyway, unless a loop around it runs it again.
        if self.collection.size and self.is_drained and (self.is_repeated or any(map(is_looping, task.lineage()))):
            return True
        if any(it.kind not in WAITS for it in steps):
            return True
        frames = [(it.frame, [take.position for take in it.takes]) for it in self.positions]
        return self.may_have_taken and has_work_ahead(frames)
