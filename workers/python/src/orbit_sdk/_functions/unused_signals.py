"""Decides at the end of a scope which of its pending signals had no effect, and gives them back or lists them.

The evidence is a trial: a signal is *unused* if the code does the same without it. An analysis of the code can only
turn a give-back into an open item. An unused signal is an open item, unless:

- Its helper has ended with it, has only waited, and no step's body can have seen it. It goes back to the buffer.
- Another signal has overwritten it, it only repeats another, or it has only reset a timer. It counts as handled.

Beyond the limits of trials, a pending signal counts as handled only if it has reset a timer, or its code plainly stores
it outside. If the code does not repeat its run in a trial, a stored signal is an open item too.
"""

import contextvars
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from contextlib import closing
from copy import copy
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from .._gen import worker_pb2 as pb
from .background import log
from .captured import visible_state
from .loop import Scope
from .names import blocks_around, is_internal, name_path
from .pending_signals import ACTIONS, UPDATES, Receipt
from .signals import is_collected
from .step import Request

if TYPE_CHECKING:
    from .replay import Replay

# Beyond one of these, the older receivers of a scope get no trial. The steps do not limit the first MIN_TRIALS.
MAX_TRIALS = 64
MAX_TRIAL_STEPS = 100_000
MIN_TRIALS = 16
# Of the signals that may repeat an earlier one, this many different payloads get a trial of their own.
MAX_REPEATED_PAYLOADS = 4
# In a trace, the key and the kind of the scope's end.
END = "end"


@dataclass
class TracedStep:
    kind: str
    call: tuple[object, ...]
    # The state that its body may read.
    visible: object
    # The step whose result has led the code to it.
    cause: str
    is_lost_timer: bool = False


type Trace = dict[str, TracedStep]


class _LoopHistory:
    """The results that have led a stopped loop to its last step."""

    def __init__(self, control: Trace, key: str) -> None:
        # The control may not enter the block of that step.
        self.key = key = next((it for it in (key, *reversed(blocks_around(key))) if it in control), "")
        self.causes: set[str] = set()
        # Those since the previous step with its name.
        self.round: set[str] = set()
        is_in_round = True
        while key in control and (key := control[key].cause) not in self.causes:
            self.causes.add(key)
            if is_in_round:
                self.round.add(key)
            is_in_round &= name_path(key) != name_path(self.key)

    def is_unfinished(self, key: str, step: TracedStep, trial: Trace) -> bool:
        """True for its last step. If the trial does not get there, the whole round was the work on a signal."""
        return key == self.key or (self.key not in trial and step.cause in self.round)


def needs_replay(replay: Replay, scope: Scope) -> bool:
    """True if the function ends with a stored signal, and only a new replay has all steps for its trial."""
    if scope.parent or replay.log.has_all_steps(with_closed_blocks=replay.has_outer_writes):
        return False
    return any(replay.pending.is_pending(it) and it.is_kept_outside for it in replay.pending.receipts_in(scope))


def settle(replay: Replay, scope: Scope, entry: pb.FunctionEntry) -> list[str]:
    """Precedes the entry that returns from the scope. Returns the keys of the waits whose signals it must list."""
    receipts = replay.pending.receipts_in(scope)
    if replay.is_void(scope) or not (pending := list(filter(replay.pending.is_pending, receipts))):
        return []
    groups = sorted(_by_receiver(pending).values(), key=lambda group: -group[-1].turn)
    trials = _Trials(replay, scope)
    # The code around a block may yet use what the block has stored there.
    has_stored_outside = scope.may_collect and (not scope.snapshot or scope.snapshot.has_changed())
    is_tried = not has_stored_outside and trials.begin(pending[0].key, (entry.action, entry.payload))
    unused: list[list[Receipt]] = []
    listed: list[Receipt] = []
    while groups and is_tried and trials.has_budget:
        unused += filter(None, [trials.unused_suffix(groups.pop(0))])
    untested = [it for group in groups if not _give_back(replay, group, is_unused=False) for it in group]
    kept = {it for it in untested if it.is_kept_outside and not trials.has_diverged}
    listed += (it for it in untested if it not in kept and not it.is_heartbeat)
    if kept and not has_stored_outside and not replay.pending.has_untested_signal:
        replay.pending.has_untested_signal = True
        message = "no trial can tell whether the signal of %s has had an effect, so it counts as handled; execution %s"
        log.warning(message, max(kept, key=lambda it: it.turn).key, replay.task.execution_id)
    everything = [it for group in unused for it in group]
    are_all_unused = len(unused) < 2 or trials.is_same_without(everything)
    by_receiver = _by_receiver(receipts) if unused else {}
    for group in unused:
        # Each of two signals that do the same is unused on its own.
        if not are_all_unused and trials.is_same_without([it for it in everything if it not in group]):
            continue
        is_whole = sum(map(replay.pending.is_pending, by_receiver[group[0].receiver])) == len(group)
        if not (is_whole and are_all_unused and _give_back(replay, group, is_unused=True)):
            listed += trials.unexplained([it for it in group if not it.is_heartbeat], group, by_receiver)
    return [key for it in sorted(listed, key=lambda it: it.turn) for key in it.takers]


def had_no_effect(replay: Replay, wait: Request) -> bool:
    """True if, without this signal, the code requests the same steps up to now."""
    trials = _Trials(replay, wait.scope)
    if wait.scope.parent or not trials.begin(wait.key, None):
        message = "the signal %s for execution %s reaches no later wait: %s has taken it after losing a race"
        log.warning(message, wait.spec["target"], replay.task.execution_id, wait)
        return False
    return not trials.consequences([wait.key]) and trials.is_same([wait.key])


def _by_receiver(receipts: Iterable[Receipt]) -> dict[object, list[Receipt]]:
    groups = defaultdict(list)
    for receipt in receipts:
        groups[receipt.receiver].append(receipt)
    return groups


def _give_back(replay: Replay, group: list[Receipt], *, is_unused: bool) -> bool:
    """Gives back all pending signals of a receiver, or none. `is_unused` is the verdict of a trial."""

    def may_go_back(receipt: Receipt) -> bool:
        # A replay without the signal would not request a step that has followed it.
        has_only_waited = all(
            task.has_finished and max(task.step_turns.values(), default=0) < turn
            for task, turn in receipt.holders().items()
        )
        is_unseen = is_unused and not replay.pending.may_body_have_seen(receipt)
        return has_only_waited and (is_unseen or not replay.pending.may_be_stored(receipt))

    requests = [it.request for it in group if it.request and not is_collected(it.request) and may_go_back(it)]
    if len(requests) < len(group):
        return False
    for request in requests:
        request.scope.given_back.add(request.key)
        replay.emit_cancel(request)
    return True


class _Trials:
    """Compares trials with a control, in which no signal is changed."""

    def __init__(self, replay: Replay, scope: Scope) -> None:
        self._replay = replay
        self._scope = scope
        self._records: dict[str, pb.FunctionStep] = {}
        # The keys of the steps of open scopes, and those of the closed blocks to enter and of their steps.
        self._open_keys: set[str] = set()
        self._closed_keys: set[str] = set()
        self._bodies: dict[str, object] = {}
        # For each body, the ids of the objects that the real run reaches. A trial shares only those that outlive a run.
        self._shared: dict[str, set[int]] = {}
        self._control: Trace = {}
        self._loops: list[_LoopHistory] = []
        self._count = 0
        # True if the control has not reproduced the run.
        self.has_diverged = False

    @property
    def has_budget(self) -> bool:
        is_cheap = self._count < MIN_TRIALS or self._count * len(self._records) < MAX_TRIAL_STEPS
        return self._count < MAX_TRIALS and is_cheap

    def begin(self, oldest: str, end: tuple[str, bytes] | None) -> bool:
        """False if the run is beyond the limits of trials, or the control does not reproduce it."""
        step_log, has_outer_writes = self._replay.log, self._replay.has_outer_writes
        if not step_log.admits_trials(self._scope, with_closed_blocks=has_outer_writes):
            return False
        if oldest not in (steps := step_log.open_steps()):
            return False
        self._open_keys = set(steps)
        if has_outer_writes:
            steps |= (closed := step_log.closed_blocks())
            self._closed_keys = set(closed)
        self._records = {key: step.record(key) for key, step in steps.items()}
        self._bodies = {key: it.body for key, it in steps.items() if not 0 < it.seq < steps[oldest].seq}
        self._control = self._run(self._records) or {}
        self._loops = [_LoopHistory(self._control, it.key) for it in self._replay.stopped_loops]
        has_same_end = (self._control[END].call if END in self._control else None) == end
        self.has_diverged = not (has_same_end and all(it in self._control or is_internal(it) for it in self._open_keys))
        return not self.has_diverged

    def unused_suffix(self, group: list[Receipt]) -> list[Receipt]:
        """The newest comes first, because two that undo each other have had an effect."""
        if not self.is_same_without(group[-1:]):
            return []
        if len(group) == 1 or self.is_same_without(group):
            return group
        return group[bisect_left(range(len(group) - 1), True, 1, key=lambda it: self.is_same_without(group[it:])) :]

    def unexplained(
        self, candidates: list[Receipt], unused: list[Receipt], by_receiver: Mapping[object, list[Receipt]]
    ) -> list[Receipt]:
        """Those of a receiver's unused signals that neither repeat an earlier one, nor were overwritten."""
        own = by_receiver[unused[0].receiver]
        if candidates and (index := own.index(unused[0])):
            repeats = self._repeats(own[index - 1], unused)
            if repeats and index > 1 and self._are_counted(own[index - 2], own[index - 1], unused):
                repeats = set()
            candidates = [it for it in candidates if it not in repeats]
        others = sorted((it[-1] for it in by_receiver.values() if it is not own), key=lambda it: -it.turn)
        for other in others:
            earlier = [it for it in candidates if it.turn < other.turn]
            if earlier and self.has_budget and self._is_overwritten(earlier, other):
                candidates = candidates[len(earlier) :]
        return candidates

    def _repeats(self, previous: Receipt, unused: list[Receipt]) -> set[Receipt]:
        """The signals that would have had the effect of the previous one, had that not arrived."""
        keys = [it.key for it in unused]
        record, first = self._records[previous.key], self._records[keys[0]]
        waits = {name_path(key) for key in previous.takers}
        alike = {it: self._records[it.key].payload for it in unused if set(map(name_path, it.takers)) == waits}
        # After a listener's own effect, an equal payload begins the next batch.
        if unused[0] not in alike or not (self._replay.pending.is_pending(previous) or previous.has_reached_main):
            return set()
        # Only a different payload can show that the code ignores it. An equal one may be a second amount.
        if previous.has_payload and record.payload == first.payload:
            return set()

        def can_replace(payload: bytes) -> bool:
            changed = copy(record)
            changed.payload, changed.seq = payload, first.seq
            return self.is_same(keys, [changed])

        if not can_replace(first.payload) or self.is_same([previous.key, *keys]):
            return set()
        newest = [it for it in dict.fromkeys(reversed(alike.values())) if it != first.payload]
        different = {it for it in newest[:MAX_REPEATED_PAYLOADS] if not can_replace(it)}
        return set() if len(different) == MAX_REPEATED_PAYLOADS else {it for it in alike if alike[it] not in different}

    def _are_counted(self, earlier: Receipt, previous: Receipt, unused: list[Receipt]) -> bool:
        """True if the code needs two signals, but any two. It then treats them like the entries of a queue."""

        def replaced(receipt: Receipt, successor: Receipt) -> pb.FunctionStep:
            record, source = copy(self._records[receipt.key]), self._records[successor.key]
            record.payload, record.seq = source.payload, source.seq
            return record

        keys, shifted = [it.key for it in unused], [replaced(earlier, previous), replaced(previous, unused[0])]
        return self.is_same(keys, shifted) and not self.is_same([previous.key, *keys], shifted[:1])

    def _is_overwritten(self, signals: list[Receipt], other: Receipt) -> bool:
        """True if they would have an effect just after the other signal, but none just before it."""

        def is_same_from(first_seq: int) -> bool:
            moved = [copy(self._records[it.key]) for it in signals]
            for seq, record in enumerate(moved, first_seq):
                record.seq = seq
            return self.is_same((), moved)

        seq = self._records[other.key].seq
        return not is_same_from(seq + 1) and is_same_from(seq - len(signals))

    def is_same_without(self, receipts: Sequence[Receipt]) -> bool:
        may_be_queued = any(map(self._replay.pending.may_be_queued, receipts))
        return self.is_same([it.key for it in receipts], loops=self._loops if may_be_queued else ())

    def consequences(self, omitted: Iterable[str]) -> set[str]:
        """The steps that only these results have led to."""
        causes = set(omitted)
        found = set()
        for key, step in self._control.items():
            if step.cause in causes:
                causes.add(key)
                found.add(key)
        return found

    def is_same(
        self, omitted: Sequence[str], changed: Sequence[pb.FunctionStep] = (), loops: Sequence[_LoopHistory] = ()
    ) -> bool:
        """Makes a trial without some results, and with others changed. After a change, steps may begin later.

        `loops` are the stopped ones that may have had the omitted signals in their queues.
        """
        control = self._control
        missing = self.consequences(omitted)
        if any(control[key].kind == END or self._kinds_of(key, control[key]) & ACTIONS for key in missing):
            return False
        # A timer that an omitted signal has beaten would otherwise win in its place.
        rounds = {control[key].cause for key in omitted}
        timers = (key for key, step in control.items() if step.is_lost_timer and step.cause in rounds)
        records = self._records | {it.step: it for it in changed}
        records |= {key: pb.FunctionStep(step=key, spec=records[key].spec) for key in (*omitted, *timers)}
        ignored = missing.union(omitted)
        for key in (*missing, *(it for it in self._closed_keys if not ignored.isdisjoint(blocks_around(it)))):
            records.pop(key, None)
        if (trace := self._run(records, set(omitted), missing, {it.key for it in loops})) is None:
            return False
        if loops:
            control, trace = (self._evidence(it, loops, trace) for it in (control, trace))
        return all(
            self._is_same_step(key, control.get(key), trace.get(key), is_timed=not changed)
            for key in control.keys() | trace.keys()
            if key not in ignored and ignored.isdisjoint(blocks_around(key))
        )

    @staticmethod
    def _evidence(steps: Trace, loops: Sequence[_LoopHistory], trial: Trace) -> Trace:
        """Omits the updates, the unfinished work of the loops, and the state that their bodies can reach."""
        return {
            key: replace(step, visible=None) if any(step.cause in it.causes for it in loops) else step
            for key, step in steps.items()
            if step.kind not in UPDATES and not any(it.is_unfinished(key, step, trial) for it in loops)
        }

    def _is_same_step(self, key: str, old: TracedStep | None, new: TracedStep | None, *, is_timed: bool) -> bool:
        step = old or new
        assert step
        if not self._kinds_of(key, step) & {*ACTIONS, *UPDATES, END} and not (is_timed and old):
            return True
        if not old or not new:
            return False
        is_same_call = (old.kind, old.call, old.visible) == (new.kind, new.call, new.visible)
        return is_same_call and (old.cause == new.cause or not is_timed)

    def _kinds_of(self, key: str, step: TracedStep) -> set[str]:
        return {step.kind, *self._replay.pending.kinds_in(key)}

    def _run(
        self,
        records: Mapping[str, pb.FunctionStep],
        omitted: Iterable[str] = (),
        missing: Iterable[str] = (),
        stopped: Iterable[str] = (),
    ) -> Trace | None:
        def run() -> Trace | None:
            assert self._replay.log.begin_trial
            steps = [it for key, it in records.items() if key in self._open_keys]
            closed_blocks = [it for key, it in records.items() if key in self._closed_keys]
            with closing(self._replay.log.begin_trial(steps, closed_blocks)) as trial:
                trial.journal.reserved = set(missing)
                trial.stopped_keys = set(stopped)
                return trial.run(self._scope.key, set(omitted), self._visible)

        self._count += 1
        # The caller may be a task of the real run.
        return contextvars.Context().run(run)

    def _visible(self, request: Request) -> object:
        if (body := self._bodies.get(request.key)) is None:
            return None
        if request.key not in self._shared:
            self._shared[request.key] = visible_state(body)[1]
        return visible_state(request.body, self._shared[request.key])[0]
