"""The reference interpreter: what a run of a program must do, and what it may do.

Timing decides which branch wins a race, and which signal a wait gets. A program publishes each such decision as a
*report*, and the interpreter follows the reports of the run that it judges. So it needs no clock, and serves every
schedule. It runs concurrent branches one after another, and makes the actions of a branch optional if the branch can
be stopped half-way.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from functools import partial
from itertools import count
from typing import assert_never

from .program import DUE_DAY, ITEMS, PROBES, Block, Form, Program, Statement, charge


class Refund(Enum):
    """The rule for the compensation of an effect that has occurred."""

    NEVER = auto()
    MAY = auto()
    MUST = auto()


@dataclass
class Action:
    """An effect or a report."""

    label: str
    statement: Statement
    values: frozenset[int] | None = None
    """The allowed inputs of an effect. None allows any."""
    is_report: bool = False
    is_required: bool = True
    is_compensated: bool = False
    refund: Refund = Refund.NEVER
    refund_before: str | None = None
    """The effect that must wait for the refund."""
    follows_crash: bool = False
    """A background task had raised before this report."""


@dataclass
class Expectation:
    actions: list[Action] = field(default_factory=list)
    endings: frozenset[int | str] | None = None
    """The allowed results or error codes. None allows any."""
    may_suspend: bool = False
    """The program has reached a mistake, for which the SDK may suspend it."""
    may_fail: bool = False
    """A background task has raised, which may also fail the function."""


FAILURE_CODE = "DECLINED"


class _Failed(Exception):
    """The program raises a failure."""


class _Undecided(Exception):
    """The run has no report for a decision, so it cannot have come further."""


Outcome = int | _Failed | _Undecided


def interpret(program: Program, reports: Mapping[str, int]) -> Expectation:
    """`reports` has the value of each label, in the order of the history."""
    interpreter = _Interpreter(reports)
    value = 1
    try:
        for run in range(program.runs):
            value = interpreter.scope(program.body, value, f"{run}/")
        interpreter.expectation.endings = frozenset([value])
    except _Failed:
        interpreter.expectation.endings = frozenset([FAILURE_CODE])
    except _Undecided:
        pass
    return interpreter.expectation


class _Interpreter:
    def __init__(self, reports: Mapping[str, int]) -> None:
        self._reports = reports
        self.expectation = Expectation()
        # The actions of the current scope that can still be running when it returns.
        self._unawaited: list[Action] = []
        # The actions of its listeners. A return waits for them, but a failure does not.
        self._handled: list[Action] = []
        self._actions = self.expectation.actions

    def scope(self, block: Block, v: int, at: str) -> int:
        start = len(self._actions)
        outer = self._unawaited
        outer_handled = self._handled
        self._unawaited = []
        self._handled = []
        try:
            for statement in block:
                if statement is block[-1] and statement.form is Form.SPAWN:
                    # The scope ends before the task has done anything, so its steps must not just vanish.
                    self._unawaited += self._branch(partial(self._block, statement.blocks[0], v, at))[1]
                else:
                    v = self._statement(statement, v, at)
            if any(not action.is_report for action in self._unawaited):
                self.expectation.may_suspend = True
            return v
        except _Failed:
            _stop(self._handled, Refund.MUST)
            _refund(self._actions[start:], Refund.MUST)
            raise
        finally:
            self._unawaited = outer
            self._handled = outer_handled

    def _block(self, block: Block, v: int, at: str) -> int:
        for statement in block:
            v = self._statement(statement, v, at)
        return v

    def _statement(self, it: Statement, v: int, at: str) -> int:
        label = f"{at}{it.id}"
        match it.form:
            case Form.STEP | Form.CALL | Form.CLOSURE | Form.DEFAULT_PARAMETER | Form.CAMEL_CASE:
                result = self._effect(it, label, v, is_compensated=it.is_compensated)
                return v if it.ignores_result else result
            case Form.TYPED_STEP | Form.TYPED_CALL | Form.UNTYPED_STEP:
                return self._effect(it, label, v) + DUE_DAY
            case Form.DECLINE:
                self._effect(it, label, v)
                raise _Failed
            case Form.RAISE:
                raise _Failed
            case Form.SLEEP | Form.OVERDUE_SLEEP | Form.PUBLISH | Form.MALFORMED_WAIT:
                return v
            case Form.FLAG | Form.TALLY | Form.GUARD | Form.STALL | Form.STALL_CONSUMER | Form.BUSY_CONSUMER:
                return v
            case Form.PREFETCH | Form.PREFETCH_FLAG | Form.PREFETCH_LOSER | Form.PREFETCH_CALLBACK:
                return v
            case Form.PREFETCH_GROUP | Form.PREFETCH_NOTHING | Form.PREFETCH_BATCH:
                return v
            case Form.BATCH:
                self._report_each(it, label)
                return v
            case Form.BACKLOG:
                return self._effect(it, label, v + self._count(it, f"{label}.taken"))
            case Form.GATE:
                self._report(it, label)
                return v
            case Form.WAIT | Form.TIMED_WAIT | Form.SELECT_GROUP | Form.STORE | Form.QUEUE:
                return v + self._report(it, label)
            case Form.SELECT | Form.SELECT_SCOPES | Form.SELECT_NATIVE | Form.SELECT_NO_CANCEL | Form.SELECT_HELPERS:
                return v + self._report(it, label)
            case Form.COLLECT | Form.DEPOSIT | Form.DEPOSIT_CANCEL | Form.DEPOSIT_RACE | Form.DEADLINE:
                return v + sum(self._report(it, f"{label}.{n}") for n in range(self._count(it, label)))
            case Form.COUNT:
                return self._count_votes(it, v, label)
            case Form.SCOPE | Form.RACE_TIMER:
                return self.scope(it.blocks[0], v, at)
            case Form.TYPED_SCOPE:
                return self.scope(it.blocks[0], v, at) + DUE_DAY
            case Form.TIMEOUT | Form.WATCH:
                return self._block(it.blocks[0], v, at)
            case Form.LOOP | Form.REPEAT:
                return self._loop(it, v, label)
            case Form.GATHER | Form.TASK_GROUP:
                return self._all([partial(self._block, block, v, at) for block in it.blocks])
            case Form.FAN_OUT | Form.AS_COMPLETED:
                return self._all([partial(self._block, it.blocks[0], v + n, f"{label}.{n}/") for n in range(ITEMS)])
            case Form.RACE | Form.RACE_NATIVE:
                return self._race(it, v, at)
            case Form.CATCH:
                try:
                    return self._block(it.blocks[0], v, at)
                except _Failed:
                    return self._block(it.blocks[1], v, at)
            case Form.FINALLY:
                try:
                    return self._block(it.blocks[0], v, at)
                finally:
                    self._block(it.blocks[1], v, at)
            case Form.CANCEL_SCOPE | Form.CANCEL_STEP:
                return self._cancel(it, v, at)
            case Form.LISTEN | Form.LISTEN_LOCK | Form.LISTEN_QUEUE:
                return self._listen(it, v, at)
            case Form.LISTEN_CANCEL | Form.LISTEN_FAILURE | Form.LISTEN_BUG:
                return self._listen(it, v, at)
            case Form.SPAWN:
                self._unawaited += self._background(partial(self._block, it.blocks[0], v, at), Refund.MAY)
                return v
            case Form.OUTER_FLAG | Form.OUTER_TOTAL:
                self.expectation.may_suspend = True
                inner = self.scope(it.blocks[0], v, at)
                return self._block(it.blocks[1], v, at) + (inner if it.form is Form.OUTER_TOTAL else 0)
            case _:
                assert_never(it.form)

    def _effect(self, it: Statement, label: str, v: int, *, is_compensated: bool = False) -> int:
        self._actions.append(Action(label, it, frozenset([v]), is_compensated=is_compensated))
        return charge(v)

    def _report(self, it: Statement, label: str) -> int:
        self._actions.append(Action(label, it, is_report=True))
        if label not in self._reports:
            raise _Undecided
        return self._reports[label]

    def _count(self, it: Statement, label: str) -> int:
        """A report of the number of signals, negated so that it is no payload."""
        return -self._report(it, label)

    def _report_each(self, it: Statement, label: str) -> None:
        """A listener that only reports its signals."""
        _, reports = self._branch(lambda: sum(self._report(it, f"{label}.{n}") for n in count()))
        _stop(reports[-1:], Refund.MAY)  # The report of a signal that has not arrived.
        self._handled += reports

    def _count_votes(self, it: Statement, v: int, label: str) -> int:
        self._report_each(it, label)
        nap, work = PROBES
        v += self._count(it, f"{label}.{nap}")
        return self._effect(it, label, v) + self._count(it, f"{label}.{work}")

    def _branch(self, code: Callable[[], int]) -> tuple[Outcome, list[Action]]:
        start = len(self._actions)
        outcome: Outcome
        try:
            outcome = code()
        except (_Failed, _Undecided) as error:
            outcome = error
        return outcome, self._actions[start:]

    def _background(self, code: Callable[[], int], refund: Refund) -> list[Action]:
        _, actions = self._branch(code)
        _stop(actions, refund)
        return actions

    def _loop(self, it: Statement, v: int, label: str) -> int:
        start = len(self._actions)
        is_durable = it.form is Form.REPEAT
        try:
            for n in range(ITEMS):
                v = (self.scope if is_durable else self._block)(it.blocks[0], v, f"{label}.{n}/")
        except _Failed:
            if is_durable:
                _refund(self._actions[start:], Refund.MUST)
            raise
        return v

    def _all(self, codes: Sequence[Callable[[], int]]) -> int:
        branches = [self._branch(code) for code in codes]
        failed = [actions for outcome, actions in branches if isinstance(outcome, _Failed)]
        if not failed:
            return sum(_value(outcome) for outcome, _ in branches)
        for _, actions in branches:
            if len(failed) > 1 or actions is not failed[0]:
                _stop(actions, Refund.MAY)
                self._unawaited += actions
        raise _Failed

    def _race(self, it: Statement, v: int, at: str) -> int:
        label = f"{at}{it.id}"
        winner = self._reports.get(label)
        branches = [self._branch(partial(self.scope, block, v, at)) for block in it.blocks]
        for index, (_, actions) in enumerate(branches):
            if index != winner:
                # A native race cancels its loser a moment later, when that may have finished.
                _stop(actions, Refund.MUST if it.form is Form.RACE else Refund.MAY)
        if winner is None and any(isinstance(outcome, _Failed) for outcome, _ in branches):
            raise _Failed
        value = 0 if winner is None else _value(branches[winner][0])
        self._report(it, label)
        return value

    def _cancel(self, it: Statement, v: int, at: str) -> int:
        label = f"{at}{it.id}"
        if it.form is Form.CANCEL_SCOPE:
            held = self._background(partial(self._block, it.blocks[0], v, at), Refund.MUST)
        else:
            held = self._background(partial(self._effect, it, f"{label}hold", v, is_compensated=True), Refund.MAY)
        v = self._block(it.blocks[-1], v, at)
        for action in held:
            action.refund_before = label
        return self._effect(it, label, v)

    def _listen(self, it: Statement, v: int, at: str) -> int:
        label = f"{at}{it.id}"
        crashes = it.form in (Form.LISTEN_FAILURE, Form.LISTEN_BUG)

        def listen() -> int:
            for n in count():
                note = self._report(it, f"{label}.{n}")
                if crashes:
                    self.expectation.may_suspend = self.expectation.may_fail = True
                    break
                self._block(it.blocks[0], note, f"{label}.{n}/")
            return 0

        if it.form in (Form.LISTEN, Form.LISTEN_LOCK, Form.LISTEN_QUEUE):
            _, actions = self._branch(listen)
            _stop(actions[-1:], Refund.MAY)  # The report of a signal that has not arrived.
            self._handled += actions
        else:
            actions = self._background(listen, Refund.MAY)
            self._unawaited += actions if crashes else []
        v = self._block(it.blocks[-1], v, at)
        if crashes:
            self._report(it, label)
            order = list(self._reports)
            self._actions[-1].follows_crash = f"{label}.0" in order[: order.index(label)]
        return v


def _value(outcome: Outcome) -> int:
    if isinstance(outcome, Exception):
        raise outcome
    return outcome


def _refund(actions: Sequence[Action], refund: Refund) -> None:
    for action in actions:
        if action.is_compensated:
            action.refund = refund
            action.refund_before = None


def _stop(actions: Sequence[Action], refund: Refund) -> None:
    _refund(actions, refund)
    for action in actions:
        action.is_required = False
