"""Tracks the signals that background code has received, until there is evidence that they are handled.

The *holders* of a signal are the tasks that run in the turn of its delivery, and those that read the result of a
holder. A signal is *pending* unless it has gone back to the buffer, or one of its holders:

- is the main code of its scope. That does not count if a timeout of asyncio then interrupts the code.
- has since begun an effect or a reply, itself or in a task that it has created since.
- has since published or set attributes, and is a *listener*: it has neither lost a race nor returned a value.
  That does not count if it may have stored the signal, and one of the `stopped_loops` may have been its consumer.
"""

import asyncio
from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass, field
from itertools import takewhile
from typing import TYPE_CHECKING, NamedTuple
from weakref import WeakKeyDictionary

from .. import _json
from .._gen import worker_pb2 as pb
from .background import WAITS
from .captured import frames_of
from .journal import BLOCKS, EFFECTS
from .loop import Scope
from .names import blocks_around, is_internal, name_path, with_earlier_instances
from .outer_writes import may_write_when_resumed, plainly_writes_when_resumed
from .step import Request, step_of
from .task import Task, current_task

if TYPE_CHECKING:
    from .replay import Replay

ACTIONS = frozenset({*EFFECTS, "reply", "continue_as_new"})
UPDATES = frozenset({"publish", "attributes"})


class _Writes(NamedTuple):
    """The judgement of `outer_writes` on a task, and the code of the frames that it covers."""

    code: tuple[object, ...]
    may_write: bool
    plainly_writes: bool


@dataclass(eq=False)
class Receipt:
    """The result of a wait, or of a block that has only waited."""

    key: str
    # The keys of the waits that have taken its signals.
    takers: list[str]
    task: Task
    turn: int
    # Set while it is the newest of its task, and may go back to the buffer.
    request: Request | None
    has_payload: bool
    has_time_limit: bool
    may_be_stored: bool
    is_plainly_stored: bool
    woken: list[Task] = field(default_factory=list)
    # The timeout that has interrupted the main code after it had received this.
    interruption: Request | None = None

    def holders(self) -> dict[Task, int]:
        """Each with the turn in which it got the signal."""
        holders = dict.fromkeys(self.woken, self.turn)
        for task in (tasks := list(holders)):
            readers = {reader: turn for reader, turn in task.readers.items() if reader not in holders}
            holders |= readers
            tasks += readers
        return holders

    def has_led_to(self, kinds: Iterable[str]) -> bool:
        return any(_has_begun(task, kinds, turn) for task, turn in self.holders().items())

    @property
    def has_reached_main(self) -> bool:
        return any(task.is_main and task.scope in self.task.scope.chain() for task in self.holders())

    @property
    def is_handled(self) -> bool:
        """A listener's publish is missing here, because the listener may yet lose a race or return a value."""
        return self.has_reached_main or self.has_led_to(ACTIONS)

    @property
    def is_published(self) -> bool:
        listeners = ((task, turn) for task, turn in self.holders().items() if not (task.has_lost or task.has_value))
        return any(_has_begun(task, UPDATES, turn) for task, turn in listeners)

    @property
    def is_heartbeat(self) -> bool:
        """True for the signal of a watchdog."""
        return self.has_time_limit and not self.has_payload and self.has_led_to(("await", *BLOCKS))

    @property
    def is_kept_outside(self) -> bool:
        """True if its code plainly changes outer state. A helper with a result may only have set a flag there."""
        return self.is_plainly_stored and not (isinstance(task := self.receiver, Task) and task.has_value)

    @property
    def receiver(self) -> object:
        """A task that has only fetched the signal leaves it to the one above it."""
        holders = self.holders()
        tasks = [self.task, *(it for it in self.task.lineage() if it in holders and not it.is_main)]
        return self.interruption or next((it for it in tasks if not it.has_finished), tasks[-1])


class PendingSignals:
    def __init__(self, replay: Replay) -> None:
        self._replay = replay
        # True if background code of the function's own scope has got a signal since the last step other than a wait.
        self.has_recent_signal = False
        # True after the warning about a signal beyond the limits of trials.
        self.has_untested_signal = False
        self._receipts: dict[Scope, dict[str, Receipt]] = {}
        self._prune_at = 0
        self._delivered: Receipt | None = None
        self._writes: WeakKeyDictionary[Task, _Writes] = WeakKeyDictionary()
        self._newest_keys: WeakKeyDictionary[Task, str] = WeakKeyDictionary()
        # The timeouts of asyncio in main code.
        self._time_limits: dict[Request, Task] = {}
        # The kinds of the steps in blocks, by name path. A replay does not enter the finished ones.
        self._block_kinds: defaultdict[str, set[str]] = defaultdict(set)
        # The last turn in which the body of an inline step or of a block may have run.
        self._body_turn = 0

    def receipts_in(self, scope: Scope) -> list[Receipt]:
        """In the order of their delivery. Handled ones remain as long as a trial is possible."""
        return list(self._receipts.get(scope, {}).values())

    def is_pending(self, receipt: Receipt) -> bool:
        return not receipt.is_handled and (not receipt.is_published or self.may_be_queued(receipt))

    def may_be_queued(self, receipt: Receipt) -> bool:
        """True if a stopped loop may have been about to take it from its receiver."""
        has_consumer = any(it.task is not receipt.receiver for it in self._replay.stopped_loops)
        return has_consumer and self.may_be_stored(receipt)

    def kinds_in(self, block: str) -> set[str]:
        return self._block_kinds.get(name_path(block), set())

    def may_body_have_seen(self, receipt: Receipt) -> bool:
        around = list(receipt.task.scope.chain())
        is_open = any(it.body is not None and it.inner not in around for it in self._replay.open.values())
        return is_open or self._body_turn >= receipt.turn

    def may_be_stored(self, receipt: Receipt) -> bool:
        """False only if the signal has provably changed no outer state."""
        holders = ((task, self._writes.get(task)) for task in receipt.holders())
        return receipt.may_be_stored or any(task.has_unknown_reader or not it or it.may_write for task, it in holders)

    def note_kind(self, key: str, kind: str) -> None:
        for block in blocks_around(name_path(key))[1:]:
            self._block_kinds[block].add(kind)

    def note_start(self, request: Request) -> None:
        self.has_recent_signal &= request.kind in (*WAITS, "continue_as_new")
        if not self._replay.log.begin_trial or is_internal(request.key):
            return
        if request.scope.parent:
            self.note_kind(request.key, request.kind)
        task = current_task() if self._replay.loop.is_running() else request.task
        _note_step(task, request.kind, self._replay.turn)
        if request.is_time_limit and task and task.is_main:
            self._time_limits = {it: owner for it, owner in self._time_limits.items() if not it.is_forgotten}
            self._time_limits[request] = task

    def note_end(self, request: Request) -> None:
        if request.body is not None:
            self._body_turn = self._replay.turn
        for kind in self.kinds_in(request.key) & (ACTIONS | UPDATES) if request.enter else ():
            _note_step(request.task, kind, request.turn)

    def note_cancel(self, request: Request) -> None:
        """The cancel of a delivered result gives its signals back."""
        self._receipts.get(request.scope, {}).pop(request.key, None)

    def close(self, scope: Scope) -> None:
        self._receipts.pop(scope, None)

    def note_delivery(self, request: Request, result: pb.FunctionStep) -> None:
        self._delivered = None
        task, takers = request.task, self._replay.listeners.takers
        if result.HasField("error_code"):
            return
        if request.enter and result.is_revocable and not takers:
            takers = self._replay.listeners.first_waits_in(request.key)
        if main := self._time_limits.pop(request, None):
            self._interrupt(main, request)
        if not request.scope.parent and request.enter:
            self.has_recent_signal = False
        elif not request.scope.parent and takers and task:
            self.has_recent_signal |= not (task.is_main or step_of(task))
        if not (task and takers and self._replay.log.begin_trial and self._has_only_waited(request, result, takers)):
            return
        if not task.is_main or any(it is task and not timer.is_forgotten for timer, it in self._time_limits.items()):
            self._add(request, result, task, takers)

    def note_resume(self, task: Task) -> None:
        """Runs before a task begins or continues."""
        if not (receipt := self._delivered) or receipt.turn != self._replay.turn or task in receipt.woken[-1:]:
            return
        coroutine = task.get_coro()
        code = tuple(frame.f_code for frame in frames_of(coroutine))
        if task.is_main and asyncio.Condition.wait_for.__code__ in code:
            return  # Every notification wakes it, whatever its predicate reads.
        receipt.woken.append(task)
        if task.is_main:
            return
        if (writes := self._writes.get(task)) is None or writes.code != code:
            may_write = may_write_when_resumed(coroutine) or bool(writes and writes.may_write)
            writes = self._writes[task] = _Writes(code, may_write, may_write and plainly_writes_when_resumed(coroutine))
        receipt.is_plainly_stored |= writes.plainly_writes

    def _has_only_waited(self, request: Request, result: pb.FunctionStep, takers: list[str]) -> bool:
        has_wait_won = request.kind == "race" and takers[0].rpartition(".")[0] == request.key
        return result.is_revocable or has_wait_won or not self.kinds_in(request.key) & (ACTIONS | UPDATES)

    def _add(self, request: Request, result: pb.FunctionStep, task: Task, takers: list[str]) -> None:
        receipts = self._receipts.setdefault(request.scope, {})
        if len(receipts) > self._prune_at and not self._replay.log.is_complete(request.scope):
            receipts = self._receipts[request.scope] = {key: it for key, it in receipts.items() if not it.is_handled}
            self._prune_at = 2 * len(receipts)
        if previous := receipts.get(self._newest_keys.get(task, "")):
            previous.request = None  # It holds the payload.
        self._newest_keys[task] = request.key
        is_stored = task.is_main or (request.body is not None and self._replay.unread.may_have_effect(request))
        self._delivered = receipts[request.key] = Receipt(
            request.key,
            [key for it in takers for key in with_earlier_instances(it)] if request.enter else [request.key],
            task,
            self._replay.turn + 1,
            request if request.revocable_seq and not is_stored else None,
            has_payload=_payload_of(request, result) not in (None, {}),
            has_time_limit=_has_time_limit(request),
            may_be_stored=is_stored,
            is_plainly_stored=is_stored,
        )

    def _interrupt(self, main: Task, timeout: Request) -> None:
        """`wait_for` runs a helper in the task of its caller, and the timeout drops what that has collected."""
        for it in takewhile(lambda it: it.turn > timeout.turn, reversed(self._receipts.get(main.scope, {}).values())):
            if it.task is main and not it.interruption and not it.has_led_to(ACTIONS | UPDATES):
                it.interruption, it.woken = timeout, []


def _note_step(task: Task | None, kind: str, turn: int) -> None:
    """A task's step also counts for its creator, as of the task's creation."""
    for it in task.lineage() if task else ():
        is_first = kind not in it.step_turns
        it.step_turns[kind] = max(turn, it.step_turns.get(kind, 0))
        if not is_first:
            return
        turn = it.created_turn


def _has_begun(task: Task, kinds: Iterable[str], since: int) -> bool:
    return any(task.step_turns.get(kind, 0) >= since for kind in kinds)


def _has_time_limit(wait: Request) -> bool:
    """True if it has a timeout, or its code has begun a sleep together with it."""
    tasks = takewhile(lambda it: not it.is_main, wait.lineage())
    has_timer = wait.has_timer or any(it.step_turns.get("sleep") == wait.turn for it in tasks)
    return has_timer or "timeout_ms" in wait.spec or "deadline_ms" in wait.spec


def _payload_of(request: Request, result: pb.FunctionStep) -> object:
    output = _json.parse(result.payload)
    return output["value"] if request.kind == "race" else output
