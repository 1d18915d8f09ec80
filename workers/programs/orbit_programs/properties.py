"""The properties: a run has the interpreter's effects and values, loses and reorders no signal, and survives edits."""

from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, replace
from enum import StrEnum
from math import inf

from . import edits
from .generator import Case
from .history import SDK_STATEMENT, Run, statement_of
from .interpreter import Action, Expectation, Refund, interpret
from .observation import Observation, Status
from .order import misordered
from .program import (
    CHARGES,
    CONCURRENT_FORMS,
    HOLDERS,
    LAST_LISTENERS,
    LISTENERS,
    QUOTES,
    STOPPED_CONSUMERS,
    Block,
    Form,
    Statement,
    walk,
)

# The released SDKs cannot run these, so a refusal before the first effect is right too.
REFUSABLE_FORMS = (Form.CAMEL_CASE, Form.TIMEOUT)

# The end of a scope may leave the signals of these unhandled.
LEFTOVER_FORMS = (*LAST_LISTENERS, *HOLDERS)
# The signal of a plain prefetch must go back to the buffer instead.
LISTABLE_FORMS = tuple(form for form in LEFTOVER_FORMS if form is not Form.PREFETCH)
LOOPS = (Form.LOOP, Form.REPEAT, Form.DEADLINE)
NATIVE_SELECTS = (Form.SELECT_NATIVE, Form.SELECT_NO_CANCEL, Form.SELECT_HELPERS, Form.SELECT_GROUP)

# The SDKs refuse to retire a step that a signal has overlapped. An old worker can record that after the check.
RETIRED_OVERLAP = "has received a signal during the retired step"
LISTENER_SCOPE = "listener"


class Kind(StrEnum):
    REPEATED = "repeated effect"
    UNEXPECTED = "unexpected effect"
    WRONG_VALUE = "wrong value"
    UNSTABLE_ID = "unstable id"
    WRONG_REFUND = "wrong refund"
    WRONG_ORDER = "wrong order"
    MISSING = "missing effect"
    WRONG_ENDING = "wrong ending"
    UNSEEN_ERROR = "unseen error"
    STOPPED = "needless stop"
    UNPREDICTED = "unpredicted suspension"
    LOST_SIGNAL = "lost signal"
    WRONG_SIGNAL = "wrong signal"
    NEEDLESS_ITEM = "needless open item"
    SIGNAL_ORDER = "signal out of order"
    REPLAY = "replay differs"
    DEPLOY = "deploy refused"


@dataclass(frozen=True)
class Violation:
    kind: Kind
    detail: str


def violations(case: Case, seen: Observation) -> list[Violation]:
    reports = dict(seen.reports)
    expected = interpret(case.program, reports)
    if case.edit:
        expected = _either(expected, interpret(case.edited, reports), case.edit.subject)
    found = [*_safety(expected, seen), *_order_ids(case, seen), *_signals_received(expected, seen)]
    found += [_about(it, Kind.SIGNAL_ORDER, detail) for it, detail in misordered(case.program, expected, seen)]
    if seen.deploy_error:
        found.append(Violation(Kind.DEPLOY, seen.deploy_error))
    if seen.status is Status.COMPLETED or (seen.status is Status.FAILED and not expected.may_fail):
        found += [*_completeness(expected, seen), *_signals_kept(case, expected, seen)]
    else:
        found += _stop(case, expected, seen)
    if seen.replay_difference:
        found.append(Violation(Kind.REPLAY, seen.replay_difference))
    return found


def _either(old: Expectation, new: Expectation, subject: int) -> Expectation:
    """Requires what both versions require, and allows what either allows."""
    olds, news = ({it.label: it for it in version.actions} for version in (old, new))
    shared = [(olds[label], news[label]) for label in olds if label in news]
    # If the edit changes how values flow, a run can mix both versions into values that neither has.
    keeps_values = old.endings == new.endings and all(
        before.values == after.values for before, after in shared if before.statement.id != subject
    )
    actions = {label: replace(it, is_required=False) for label, it in (olds | news).items()}
    for before, after in shared:
        actions[after.label] = replace(
            after,
            values=before.values and after.values and before.values | after.values,
            is_required=before.is_required and after.is_required,
            refund=after.refund if before.refund is after.refund else Refund.MAY,
            refund_before=after.refund_before if before.refund_before == after.refund_before else None,
        )
    return Expectation(
        [it if keeps_values else replace(it, values=None) for it in actions.values()],
        new.endings if keeps_values else None,
        old.may_suspend or new.may_suspend,
        old.may_fail or new.may_fail,
    )


def _about(action: Action, kind: Kind, detail: str) -> Violation:
    return Violation(kind, f"{action.label} ({action.statement.form}) {detail}")


def _safety(expected: Expectation, seen: Observation) -> Iterator[Violation]:
    """These hold at every moment, so also for a suspended run."""
    actions = {it.label: it for it in expected.actions}
    effects = list(dict.fromkeys(seen.effects))
    charges = [it for it in effects if not it.is_refund]
    for label, times in Counter([it.label for it in charges] + [label for label, _ in seen.reports]).items():
        if label not in actions:
            yield Violation(Kind.UNEXPECTED, f"{label} has occurred")
        elif times > 1:
            yield _about(actions[label], Kind.REPEATED, f"has occurred {times} times")
    for effect in charges:
        if (action := actions.get(effect.label)) and action.values and effect.value not in action.values:
            yield _about(action, Kind.WRONG_VALUE, f"got {effect.value}, not {sorted(action.values)}")
    positions = {(it.label, it.is_refund): index for index, it in enumerate(effects)}
    for it in expected.actions:
        if it.refund_before and positions.get((it.label, True), -1) > positions.get((it.refund_before, False), inf):
            yield _about(it, Kind.WRONG_ORDER, f"is refunded only after {it.refund_before}")


def _order_ids(case: Case, seen: Observation) -> Iterator[Violation]:
    ids: defaultdict[str, set[str]] = defaultdict(set)
    for effect in seen.effects:
        if case.program.generates_id and not effect.is_refund:
            ids[effect.label.partition("/")[0]].add(effect.order)
    if any(len(it) > 1 for it in ids.values()) or len(set().union(*ids.values())) < len(ids):
        yield Violation(Kind.UNSTABLE_ID, f"each run needs one id of its own, but they have {dict(ids)}")


def _completeness(expected: Expectation, seen: Observation) -> Iterator[Violation]:
    occurred = {it.label for it in seen.effects if not it.is_refund} | {label for label, _ in seen.reports}
    refunds = Counter(it.label for it in set(seen.effects) if it.is_refund)
    for action in expected.actions:
        if action.is_required and action.label not in occurred:
            yield _about(action, Kind.MISSING, "has not occurred")
        least = action.refund is Refund.MUST and action.label in occurred
        if not least <= refunds[action.label] <= (action.refund is not Refund.NEVER):
            yield _about(action, Kind.WRONG_REFUND, f"has {refunds[action.label]} refunds")
        if action.follows_crash and action.is_required and not seen.was_listed:
            yield _about(action, Kind.UNSEEN_ERROR, "had a task that raised")
    if expected.endings and not any(seen.ending == it for it in expected.endings):
        yield Violation(Kind.WRONG_ENDING, f"got {seen.ending} {seen.message}, not {set(expected.endings)}")


def _stop(case: Case, expected: Expectation, seen: Observation) -> Iterator[Violation]:
    """Judges a run that has not reached its end."""
    detail = f"{seen.status}: {seen.ending}: {seen.message}"
    is_refusable = any(it.form in REFUSABLE_FORMS for it in case.program.statements())
    if seen.status is not Status.STUCK and is_refusable and not seen.effects:
        return
    if seen.status is Status.FAILED or (seen.status is Status.SUSPENDED and expected.may_suspend):
        return
    if case.edit and case.edit.change is edits.Change.RETIRE and RETIRED_OVERLAP in seen.message:
        return
    if seen.status is Status.SUSPENDED and _cancels_listener_earlier(case, seen):
        return
    if seen.status is not Status.SUSPENDED or not case.edit or case.edit.change in edits.HARMLESS:
        yield Violation(Kind.STOPPED, detail)
    elif not seen.is_predicted:
        yield Violation(Kind.UNPREDICTED, detail)


def _cancels_listener_earlier(case: Case, seen: Observation) -> bool:
    """The same overlap: without the retired step, the code cancels a listener before its recorded effects."""
    if not case.edit or case.edit.change is not edits.Change.RETIRE:
        return False
    return any(
        f"{LISTENER_SCOPE}{it.id}@" in seen.message and case.program.find(case.edit.subject) in walk(it.blocks[1])
        for it in case.program.statements()
        if it.form is Form.LISTEN_CANCEL
    )


def _received(expected: Expectation, seen: Observation) -> list[tuple[Action, int]]:
    """The signals that have reached the code. A report without a signal has no positive value."""
    actions = {it.label: it for it in expected.actions if it.statement.signals}
    return [(actions[label], payload) for label, payload in seen.reports if label in actions and payload > 0]


def _signals_received(expected: Expectation, seen: Observation) -> Iterator[Violation]:
    consumed = [payload for _, payload in seen.consumed_signals]
    received: set[int] = set()
    for action, payload in _received(expected, seen):
        if payload in received or payload not in consumed:
            yield _about(action, Kind.WRONG_SIGNAL, f"got {payload}, which is not a new signal")
        received.add(payload)


def _in_writing_branches(statements: list[Statement]) -> set[int]:
    """The statements in the branches of `ctx.race` that change a variable from a block. No signal goes back there."""
    races = (it for it in statements if it.form in (Form.RACE, Form.RACE_TIMER))
    branches = (list(walk(block)) for race in races for block in race.blocks)
    writers = (Form.OUTER_FLAG, Form.OUTER_TOTAL)
    return {it.id for branch in branches if any(it.form in writers for it in branch) for it in branch}


def _backlogs(expected: Expectation, seen: Observation) -> Iterator[tuple[list[int], int]]:
    """The signals of a backlog in each run, and the number that the code has taken."""
    ids = {it.label: it.statement.id for it in expected.actions if it.statement.form is Form.BACKLOG}
    counts = dict(seen.reports)
    for run in seen.runs:
        consumed = [it for it in run.signals.values() if it.is_consumed]
        for label in ids.keys() & run.reports.keys():
            yield [it.payload for it in consumed if it.takes[-1].statement == ids[label]], -counts[label]


def _beside_busy_consumer(statements: list[Statement], seen: Observation) -> set[int]:
    """The signals that background code has received in a run whose busy consumer has begun an item.

    That item never ends. It need not be a signal, so the consumer may have none of its own to list.
    """
    items = {f"busy_item{it.id}" for it in statements if it.form is Form.BUSY_CONSUMER}
    background = {it.id for it in statements if it.form in (*LISTENERS, *LEFTOVER_FORMS, Form.COUNT)}
    # The last block of a listener is main code.
    handlers = [block for it in statements if it.form in LISTENERS for block in it.blocks[:-1]]
    background |= {it.id for block in handlers for it in walk(block)}
    signals = [it for run in seen.runs if items & run.results.keys() for it in run.signals.values() if it.is_consumed]
    return {it.payload for it in signals if it.takes[-1].statement in background and isinstance(it.payload, int)}


def _stoppable_blocks(statement: Statement) -> tuple[Block, ...]:
    if statement.form in (*LISTENERS, Form.CANCEL_SCOPE):
        return statement.blocks[:-1]
    return statement.blocks if statement.form in (Form.RACE, Form.RACE_NATIVE, Form.SPAWN, *CONCURRENT_FORMS) else ()


def _has_stopped_loop(statements: list[Statement], run: Run) -> bool:
    """True if a loop has begun in code that can be stopped, and has left a step or its block unfinished."""
    begun = set(map(statement_of, run.added_ms))
    for outer in statements:
        for loop in (it for block in _stoppable_blocks(outer) for it in walk(block) if it.form in LOOPS):
            inside = {it.id for it in walk((loop,))}
            if inside & begun and {outer.id, *inside} & set(run.unfinished.values()):
                return True
    return False


def _beside_stopped_loop(statements: list[Statement], expected: Expectation, seen: Observation) -> set[int]:
    """The signals that a listener may have stored and has only published, in a run that has stopped a loop."""
    runs = [it for it in seen.runs if _has_stopped_loop(statements, it)]
    counts = dict(seen.reports)

    def is_only_published(action: Action) -> bool:
        statement = action.statement
        if statement.form is Form.COUNT:
            # The input of a step has the number of votes up to the nap.
            label, _, number = action.label.rpartition(".")
            return int(number) >= -counts.get(f"{label}.nap", 0)
        if statement.form in LISTENERS:
            # TypeScript cannot tell whether a handler stores its argument.
            handlers = [it for block in statement.blocks[:-1] for it in walk(block)]
            return bool(statement.blocks[:-1]) and not any(it.form in (*CHARGES, *QUOTES) for it in handlers)
        return statement.form is Form.BATCH

    reported = [it for it in _received(expected, seen) if any(it[0].label in run.reports for run in runs)]
    return {payload for action, payload in reported if is_only_published(action)}


def _signals_kept(case: Case, expected: Expectation, seen: Observation) -> Iterator[Violation]:
    for payload in seen.redelivered_signals:
        yield Violation(Kind.WRONG_SIGNAL, f"{payload} has reached a listener, and also the next run")
    # A consumer that is stopped in an item lists other signals too. The node has no item for one that goes back.
    consumers = {it.id for it in case.program.statements() if it.form in STOPPED_CONSUMERS}
    listed = list(seen.listed_signals)
    lists_backlog = any(id in consumers and payload in listed for id, payload in seen.consumed_signals)
    for payload in seen.doubled_signals:
        if lists_backlog:
            listed.remove(payload)
        else:
            yield Violation(Kind.NEEDLESS_ITEM, f"{payload} is listed, and has also gone back to the buffer")
    # The code gets an error in place of a malformed signal.
    valid = [(id, payload) for id, payload in seen.consumed_signals if isinstance(payload, int)]
    malformed = len(seen.consumed_signals) - len(valid)
    forms = {SDK_STATEMENT: Form.WAIT} | {it.id: it.form for it in case.program.statements()}
    used = {payload for _, payload in _received(expected, seen)} | set(seen.read_signals)
    backlogs = list(_backlogs(expected, seen))
    used |= {payload for payloads, taken in backlogs for payload in payloads[:taken]}
    received = used | {payload for payload in listed if isinstance(payload, int)}
    # If the code has taken one entry and ignored its payload, the others look like repetitions of it.
    received |= {payload for payloads, taken in backlogs if taken == 1 for payload in payloads}
    # A late signal of a tally may only repeat an earlier one.
    received |= {payload for id, payload in valid if forms[id] is Form.TALLY and seen.read_signals}
    # A redrive would continue the helper, or the group of waits in an undecided race, with its signals.
    continued = (*LEFTOVER_FORMS, Form.SELECT_GROUP) if seen.status is Status.FAILED else ()
    received |= {payload for id, payload in valid if forms[id] in continued}
    # A block can lose a race before its listener has seen the signal, while its other code has already acted.
    # The same holds for one of several concurrent tasks or scopes.
    statements = list(case.program.statements())
    in_tasks = {inner.id for it in statements if it.form in CONCURRENT_FORMS for inner in walk((it,))}
    concurrent = in_tasks | {it.id for it in statements if it.form in LISTENERS}
    received |= {payload for id, payload in valid if id in concurrent and payload in seen.open_items}
    # TypeScript cannot rule out that a branch with concurrent tasks stores the signal of a native race's loser.
    losers = {it for it in in_tasks if forms[it] in NATIVE_SELECTS}
    received |= {payload for id, payload in valid if id in losers and payload in seen.kept_signals}
    received |= {payload for _, payload in valid if payload in seen.stranded_signals}
    # Go cannot rule out that a closure has read the signal of a helper, and so does not give it back.
    listable = {*LISTABLE_FORMS, *([Form.SELECT_HELPERS] if Form.CLOSURE in forms.values() else [])}
    in_writing_branches = _in_writing_branches(statements)
    beside_consumer = _beside_busy_consumer(statements, seen) | _beside_stopped_loop(statements, expected, seen)
    for id, payload in valid:
        # A failure leaves the other tasks behind, and the end of their scope stops them.
        may_be_listed = id in in_tasks or ((forms[id] in listable or id in in_writing_branches) and payload not in used)
        if payload in listed and not (may_be_listed or lists_backlog or payload in beside_consumer):
            yield Violation(Kind.NEEDLESS_ITEM, f"statement {id} ({forms[id]}) has handled {payload}")
    if seen.accepted_signals == seen.buffered_signals + len(received) + malformed:
        return
    lost = [(id, payload) for id, payload in valid if payload not in received]
    if not lost:
        yield Violation(Kind.LOST_SIGNAL, f"{seen.accepted_signals} accepted, {seen.buffered_signals} buffered")
    for id, payload in lost:
        yield Violation(Kind.LOST_SIGNAL, f"statement {id} ({forms[id]}) consumed {payload}")
