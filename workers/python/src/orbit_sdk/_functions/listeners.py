"""Delays a return or `continue_as_new` until the background code has handled the signals that it has received.

A step *handles* a signal if that signal, or the result of a step that handles it, has led to it. While such a step is
open, the scope is *ending*: its code goes on, but gets no further signal. A task still handles its signal after it has
waited for a lock, a queue or an event, whatever has released it. A task that only gets a lock from a handler does not
take over that signal. `unfinished` finds the signals whose handling the end stops nevertheless.
`backlog` adds those that a stopped consumer may hold.
"""

import math
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from functools import partial
from itertools import takewhile
from typing import TYPE_CHECKING, Any

from .. import _json
from .._gen import worker_pb2 as pb
from .background import WORK, is_poll_with_new_lock, log
from .backlog import Backlog
from .loop import Scope
from .losers import loser_around
from .names import blocks_around, is_internal, name_path
from .step import Request, step_of
from .task import Task, current_task
from .unfinished import unfinished_waits
from .wakeups import Wakeup, is_at_queue, place_of, queue_of

if TYPE_CHECKING:
    from .replay import Replay

SLEEPS = ("sleep", "sleep_until")
# Beyond one of these, the code after a signal counts as an endless poll, which would hold the end for ever.
MAX_STEPS = 1000
MAX_REPEATED_SLEEPS = 20
MAX_REPEATED_SLEEP_MS = 60_000
# Each further signal may be an item in a queue. It allows one more repetition of a short sleep, and this many steps.
STEPS_PER_SIGNAL = 100
# The `excerpt` of a clock reading that the node does not hold, so that no later signal overtakes its handler.
HANDLER = "handler"


@dataclass(eq=False)
class Handling:
    """The work that one signal has led to."""

    # The name path of its wait.
    wait: str
    scope: Scope
    task: Task | None
    turn: int
    # The handling that has led to its wait.
    previous: Handling | None
    # The key of its wait. For the result of a block, the keys of the waits in it that have taken a signal.
    keys: list[str]
    # The names of their signals.
    signals: set[str]
    # The earlier signals of its listener that were still being handled when this one arrived.
    earlier: list[Handling] = field(default_factory=list)
    # True once its listener has waited again for this signal, or for an earlier one.
    is_over: bool = False
    # The body of a scope, if it has awaited a task that has only fetched the signal.
    main_task: Task | None = None
    steps: int = 0
    sleeps: Counter[str] = field(default_factory=Counter)
    # The number of further signals without which it counts as an endless poll.
    excess: float = 0

    @property
    def round(self) -> list[Handling]:
        """The signals that its listener has received since it was last idle."""
        return [*self.earlier, self]

    @property
    def receiver(self) -> Task | None:
        return self.main_task or self.task

    def is_of_body(self, scope: Scope) -> bool:
        return bool(self.receiver and self.receiver.is_main and self.receiver.scope is scope)

    def is_of_main(self, scope: Scope) -> bool:
        """True if the body of this scope, or of one around it, has waited for the signal."""
        return any(map(self.is_of_body, scope.chain()))

    def is_received_by(self, task: Task) -> bool:
        """True if the task has waited for the signal itself, or in the body of one of its blocks."""
        it = self.receiver
        while it and it is not task and it.is_main:
            it = it.parent
        return it is task

    def is_repeated_by(self, step: Request) -> bool:
        """True if the step waits again for a signal of the round. A replay does not see the waits of a block."""
        signal = step.spec["target"] if step.kind == "await" else None
        return any(signal in it.signals or name_path(step.key) == it.wait for it in self.round)

    def is_owned_by(self, task: Task | None) -> bool:
        """True for the listener that has received the signal, and for the tasks that it has started."""
        return bool(task and self.task and not self.task.is_main and self.task in task.lineage())

    def follows(self, earlier: Handling, *, in_listener: bool) -> bool:
        """True if `earlier` has led to its wait. With `in_listener`, only the tasks of the listener count."""
        it = self
        while it.turn > earlier.turn and it.previous and (not in_listener or it.previous.is_owned_by(it.task)):
            it = it.previous
        return it is earlier

    def renew(self) -> None:
        """Code that another signal has woken does not poll."""
        self.steps = self.excess = 0
        self.sleeps.clear()

    def add(self, request: Request) -> None:
        self.steps += 1
        self.excess = max(self.excess, (self.steps - MAX_STEPS) / STEPS_PER_SIGNAL)
        if request.kind in SLEEPS and not _is_time_limit(request):
            place = request.spec["source"] if request.is_timer else name_path(request.key)
            repeats = self.sleeps[place]
            self.sleeps[place] += 1
            ms = request.spec["ms"] if request.kind == "sleep" else MAX_REPEATED_SLEEP_MS + 1
            allowed = min(MAX_REPEATED_SLEEPS, MAX_REPEATED_SLEEP_MS // max(ms, 1))
            self.excess = max(self.excess, math.inf if repeats and not allowed else repeats - allowed)


@dataclass
class Ending:
    # The value is encoded last, so that it has what the listeners have added to it.
    entry: Callable[[], pb.FunctionEntry | None]
    task: Task | None
    turn: int
    # The handling that has led to the end.
    cause: Handling | None


class Listeners:
    def __init__(self, replay: Replay) -> None:
        self._replay = replay
        # The handling of the newest result, and whether that result is its signal.
        self._delivered: Handling | None = None
        self._is_signal = False
        # The task that has requested the newest result.
        self._requester: Task | None = None
        self.backlog = Backlog(replay)
        # The number of signals that background code has received, by the name path of the wait.
        self._received: Counter[str] = Counter()
        self._endings: dict[Scope, Ending] = {}
        # The name paths of the blocks that have waits. A replay does not enter the finished ones.
        self._waiting_blocks: set[str] = set()
        # For each name path of waits, the newest signal, and whether that is keyed.
        self._wait_paths: dict[str, tuple[str, bool]] = {}
        # For each block whose result is not yet delivered, the newest wait of each name path that has taken a signal.
        self._taken: defaultdict[str, dict[str, str]] = defaultdict(dict)

    def note_waits(self, steps: Iterable[pb.FunctionStep], *, are_finished: bool = True) -> None:
        """Takes the steps of the finished blocks, or the others. A sample has a name path in only one of them."""
        for step in (it for it in steps if not is_internal(it.step)):
            self._replay.pending.note_kind(step.step, (spec := _json.parse(step.spec))["kind"])
            if spec["kind"] == "await":
                self._note_wait(step.step, spec)
                if are_finished and step.seq and not step.HasField("error_code"):
                    self._note_taken(step.step)

    def _note_wait(self, key: str, spec: dict[str, Any]) -> None:
        self._wait_paths[path := name_path(key)] = spec["target"], "key" in spec
        self._waiting_blocks.update(blocks_around(path))

    def _note_taken(self, key: str) -> None:
        for block in blocks_around(key):
            self._taken[block][name_path(key)] = key

    def _keys_of(self, request: Request, result: pb.FunctionStep, taken: Iterable[str]) -> list[str]:
        if request.kind != "race":
            return [request.key] if request.kind == "await" else list(taken)
        winner = f"{request.key}.{_json.parse(result.payload)['winner']}@"
        keys = [key for key in taken if key.startswith(winner)]
        # A sample of the journal lacks the steps of older races.
        return keys or [key for key in [f"{winner}1"] if name_path(key) in self._wait_paths]

    def note_start(self, request: Request) -> None:
        request.handling = self._current
        if request.handling and (request.kind == "await" or request.enter):
            request.handling.is_over |= request.handling.is_repeated_by(request)
        if request.kind == "await":
            self._note_wait(request.key, request.spec)
        elif request.handling:
            request.handling.add(request)
            if request.kind == "value" and self._is_in_handler(request.handling, request.task):
                request.spec["excerpt"] = HANDLER

    def _is_in_handler(self, handling: Handling, task: Task | None) -> bool:
        """False for the main code, and for the body of a scope whose signal the main code has received."""
        if not task or not task.is_main:
            return bool(task)
        return not any(it and it.is_main and it.scope is self._replay.root for it in (task, handling.task))

    def note_delivery(self, request: Request, result: pb.FunctionStep) -> None:
        self._delivered, self._is_signal = request.handling, False
        self._requester = request.task
        self.backlog.note_delivery(request)
        taken = self._taken.pop(request.key, {}).values()
        if result.HasField("error_code") or request.kind == "iteration":
            return
        if request.kind == "await":
            self._note_taken(request.key)
        # A block that begins in an ending scope gets no signal.
        is_signal = self._has_waits(request) and all(request.turn <= it.turn for it in self._around(request.scope))
        if is_signal or request.kind == "await":
            wait = name_path(request.key)
            keys = self._keys_of(request, result, taken)
            self._delivered = self._new_handling(request, keys)
            self._received[wait] += not (request.task and request.task.is_main and request.scope is self._replay.root)
            self._is_signal = True
            self._replay.loop.on_resume = self._note_resume
            self._replay.loop.on_cancel = self.backlog.note_cancel

    @property
    def takers(self) -> list[str]:
        """The keys of the waits that have taken the signals of the newest result."""
        return self._delivered.keys if self._delivered and self._is_signal else []

    def first_waits_in(self, block: str) -> list[str]:
        """The keys of the first waits of each name. A sample of the journal lacks the steps of older blocks."""
        prefix = f"{name_path(block)}."
        paths = (it.removeprefix(prefix) for it in self._wait_paths if it.startswith(prefix))
        return [f"{block}.{path.replace('.', '@1.')}@1" for path in paths]

    def _new_handling(self, request: Request, keys: list[str]) -> Handling:
        if request.kind == "await":
            self._note_wait(request.key, request.spec)  # Another wait with its name may be for another signal.
        waits = {key: self._wait_paths[name_path(key)] for key in keys}
        self._replay.kept.note_delivery(request, [(key, name) for key, (name, keyed) in waits.items() if not keyed])
        signals = {name for name, _ in waits.values()}
        previous = request.handling
        wait = name_path(request.key)
        new = Handling(wait, request.scope, request.task, self._replay.turn + 1, previous, keys, signals)
        if previous and not previous.is_over and previous.is_owned_by(request.task):
            new.earlier = previous.round
        self.backlog.add(new)
        return new

    def _note_resume(self, task: Task) -> None:
        self._replay.pending.note_resume(task)
        self._take_over(task)
        self.backlog.note_resume(task)

    def _take_over(self, task: Task) -> None:
        """A task takes over the handling of the result that wakes it, unless it is in the middle of another."""
        own, new = task.handling, self._delivered
        if task.awaits_lock:
            task.awaits_lock, task.lock_turn = False, self._replay.turn
        if new is None or (task.lock_turn == self._replay.turn and not self._is_signal):
            return
        self._note_wakeup(task, new)
        if new is own:
            return
        is_owner = own is not None and own.is_owned_by(task)
        if own is None or (self._is_signal and not is_owner) or new.follows(own, in_listener=is_owner):
            task.handling = new
            # A task that has only fetched the signal, as for `asyncio.wait`, leaves it to the listener above it.
            if self._is_signal and new.task and new.task.has_finished and task in new.task.lineage():
                if not task.is_main:
                    new.task = task
                elif new.task.is_read or new.task.is_raced or new.task.gathers():
                    new.main_task = task
            place = place_of(task)
            # The consumer of a queue has finished its item only when it is back there.
            has_item = is_at_queue(task.woken_at) and not is_at_queue(place)
            is_unfinished = has_item or (is_owner and new.task is not task)
            task.interrupted = (task.interrupted or own) if is_unfinished else None
            task.woken_at = task.woken_at if has_item else place
        elif self._is_signal:
            own.renew()

    def _note_wakeup(self, task: Task, handling: Handling) -> None:
        """Begins a wakeup if the code of a signal resumes a consumer that has no unfinished item."""
        requester, wakeup = self._requester, task.wakeup
        is_own_result = requester and (requester is task or (requester.has_finished and task in requester.lineage()))
        is_handler = not wakeup and task.handling and task.handling.is_owned_by(task)
        if is_own_result or is_handler or task.created_turn == self._replay.turn:
            return
        if not wakeup or wakeup.is_idle(task) or not wakeup.is_in_loop(task):
            self.backlog.wake(task, Wakeup(handling, place_of(task), queue_of(task), self._replay.turn))

    @property
    def _current(self) -> Handling | None:
        task = current_task() if self._replay.loop.is_running() else None
        return task.handling if task else self._delivered

    def is_of_listener(self, request: Request) -> bool:
        """True for a step of a listener, and for a block that may have received a signal."""
        return self._has_waits(request) or bool(request.handling and request.handling.is_owned_by(request.task))

    def handlers(self) -> list[Task]:
        """The other tasks that handle a signal, or have handled one."""
        replay = self._replay
        scopes = [replay.root, *(it.inner for it in replay.open.values() if it.inner)]
        tasks = (task for scope in scopes for task in scope.tasks if task is not current_task())
        return [task for task in tasks if task.handling and not task.cancelling()]

    def is_ending(self, scope: Scope) -> bool:
        return bool(self._around(scope))

    def has_ended(self, scope: Scope) -> bool:
        """True if the running task has ended its scope, which still waits for a listener."""
        return scope in self._endings and self._endings[scope].task is current_task()

    def is_too_late(self, request: Request) -> bool:
        """True for new work that begins just after the end of its scope, and handles no signal."""
        scope = request.scope
        if scope not in self._endings or self._endings[scope].turn != self._replay.turn or scope.is_finished:
            return False
        if is_poll_with_new_lock(self._replay, request.task):
            return False
        is_new_work = (request.kind in WORK or request.enter) and request.key not in self._replay.journal.unrequested
        return bool(is_new_work) and not self._is_in_background(self._current, request.lineage(), scope)

    def is_about_to_act(self, ending: Scope) -> bool:
        """True if a task that handles a signal can continue, for example because the end has released a lock."""
        ready = (task for task in self._replay.loop.ready_tasks() if not task.cancelling())
        return any(self._is_in_background(task.handling, task.lineage(), ending) for task in ready)

    def begin_end(self, scope: Scope, entry: Callable[[], pb.FunctionEntry | None]) -> bool:
        """False if the scope has an end already."""
        if scope.is_closed or scope in self._endings:
            return False
        self._endings[scope] = Ending(entry, current_task(), self._replay.turn, self._current)
        return True

    def end_if_idle(self, scope: Scope) -> bool:
        replay = self._replay
        if not scope.is_closed:
            # A replay skips finished blocks, so it may not see why the first run has waited.
            is_behind = scope.open_steps and replay.has_unrequested_in(scope)
            if is_behind or any(self.is_busy(replay.open[key], scope) for key in scope.open_steps):
                return False
            self._report_polls(scope)
            if entry := self._endings[scope].entry():
                is_handler = partial(self._is_handler, scope)
                self.backlog.end(scope, is_handler, self._endings[scope].task)
                replay.end(scope, entry, list(unfinished_waits(replay, scope, is_handler)))
        del self._endings[scope]
        return True

    def ending_of(self, key: str) -> Ending | None:
        return next((ending for scope, ending in self._endings.items() if scope.key == key), None)

    def review(self) -> bool:
        """Runs when the code is blocked. True if it has ended a scope."""
        return any(self.end_if_idle(scope) for scope in list(self._endings))

    def is_busy(self, request: Request, ending: Scope) -> bool:
        is_passive = request.kind == "await" or self._replay.unread.is_withheld(request) or _is_time_limit(request)
        if is_passive or ending not in self._endings or is_internal(request.key) or _is_given_up(request):
            return False
        if request.inner and request.inner.open_steps:
            return any(self.is_busy(self._replay.open[key], ending) for key in request.inner.open_steps)
        inner = request.inner
        if inner and inner.tasks and not inner.is_closed:
            # Blocked without a step, its code waits for a lock, a queue or an event.
            if self._replay.loop.is_blocked and not (inner.has_result or inner in self._endings):
                return False
        elif self._has_waits(request):
            return True
        return self._is_in_background(request.handling, request.lineage(), ending) and not self._is_polling(request)

    def _is_polling(self, request: Request) -> bool:
        if not (handling := request.handling) or handling.excess <= 0:
            return False
        # Any listener may fill the queue of other code.
        received = self._received[handling.wait] if handling.is_owned_by(request.task) else self._received.total()
        return handling.excess > max(received - 1, 0)

    def _report_polls(self, scope: Scope) -> None:
        replay = self._replay
        for request in () if replay.is_trial or scope.is_finished else (replay.open[key] for key in scope.open_steps):
            if self._is_polling(request) and self._is_in_background(request.handling, request.lineage(), scope):
                message = "%s of execution %s counts as an endless poll, so %s stops it"
                log.warning(message, request, replay.task.execution_id, scope.key)

    def _is_handler(self, ending: Scope, task: Task) -> bool:
        """False for the signals that the body of the scope has waited for, even if other code ends it."""
        if task is self._endings[ending].task or (task.handling and task.handling.is_of_body(ending)):
            return False
        return self._is_in_background(task.handling, task.lineage(), ending)

    def _is_in_background(self, handling: Handling | None, lineage: Iterable[Task], ending: Scope) -> bool:
        """True if a task handles a signal that the ending code has not waited for itself."""
        end = self._endings[ending]
        if not handling or handling.task is end.task:
            return False
        lineage = list(lineage)
        if ending not in handling.scope.chain():
            # A signal from outside counts for a consumer in the scope.
            woken = (it for it in lineage if it.wakeup and it is not end.task and ending in it.scope.chain())
            if not any(woken) or handling.is_of_main(ending):
                return False
        passed = end.cause
        while passed and passed.turn > handling.turn:
            passed = passed.previous
        return passed is not handling or any(it is handling.task for it in lineage)

    def _has_waits(self, request: Request) -> bool:
        return bool(request.enter) and name_path(request.key) in self._waiting_blocks

    def _around(self, scope: Scope) -> list[Ending]:
        return [self._endings[it] for it in scope.chain() if it in self._endings] if self._endings else []


def _is_time_limit(request: Request) -> bool:
    """True for a sleep that only bounds other steps."""
    scope = request.scope
    task = request.task
    if request.kind not in SLEEPS:
        return False
    is_branch = scope.parent is not None and scope.parent.kind == "race" and scope.only_waits
    # After a signal inside the branch, a sleep is part of its handling.
    is_branch = is_branch and not (request.handling and scope in request.handling.scope.chain())
    is_raced = task is not None and task.is_raced and step_of(task) is request
    return request.is_time_limit or scope.kind == "race" or is_branch or is_raced


def _is_given_up(request: Request) -> bool:
    tasks = takewhile(lambda it: not it.has_finished, request.lineage())
    return any(it.cancelling() for it in tasks) or loser_around(request) is not None
