"""The code gets the signals that it waits for in the order of their arrival, also relative to other results.

The evidence is the order of arrival in the history, and what the code has reported. A report of a signal must have
passed over no older one. A report of a count must have the signals before the result that it follows, and no others.
"""

from collections.abc import Iterator
from math import inf

from .history import SDK_STATEMENT, Arrival, Run
from .interpreter import Action, Expectation
from .observation import Observation
from .program import CONCURRENT_FORMS, WINDOW_MS, Form, Program, walk


def misordered(program: Program, expected: Expectation, seen: Observation) -> Iterator[tuple[Action, str]]:
    """The reports that contradict the order of arrival, each with a description."""
    actions = {it.label: it for it in expected.actions if it.is_report and it.statement.signals}
    concurrent = {inner.id for it in program.statements() if it.form in CONCURRENT_FORMS for inner in walk((it,))}
    values = dict(seen.reports)
    for run in seen.runs:
        for label in filter(actions.__contains__, run.reports):
            action = actions[label]
            value = values[label]
            if value > 0:
                for older in _passed_over(run, action, value, concurrent):
                    yield action, f"got {value} before the older signal {older.name} of event {older.seq}"
            elif (counts := _counts(run, action)) and -value not in counts:
                yield action, f"has counted {-value} signals, but {counts[0]} had arrived"


def _passed_over(run: Run, action: Action, payload: int, concurrent: set[int]) -> Iterator[Arrival]:
    """The older signals that the statement waits for too, and that no other code has held in the meantime."""
    it = action.statement
    taken = next((signal for signal in run.signals.values() if signal.payload == payload and signal.is_consumed), None)
    if not taken:
        return
    # This form ends with a single wait.
    names = (taken.name,) if it.form is Form.SELECT_GROUP else it.signals
    for older in run.signals.values():
        takes = [take for take in older.takes if take.start < run.reports[action.label]]
        takes = [take for take in takes if take.statement != SDK_STATEMENT]
        rivals = [take for take in takes if take.statement != it.id or it.id in concurrent or not take.is_returned]
        is_free = all(take.end < taken.takes[-1].added for take in rivals)
        if older.seq < taken.seq and older.name in names and is_free:
            yield older


def _counts(run: Run, action: Action) -> range | None:
    """The right values of a report that counts signals. None if it is another report."""
    it = action.statement
    signals = [signal for signal in run.signals.values() if signal.name in it.signals]
    if it.form is Form.COUNT:
        name = f"{action.label.rpartition('.')[2]}{it.id}"
        # A sleep ends at its time, even if its timer fires later.
        due_ms = run.added_ms[name] + WINDOW_MS if name.startswith("nap") else inf
        count = sum(signal.seq < run.results[name]["seq"] and signal.at_ms <= due_ms for signal in signals)
        return range(count, count + 1)
    if it.form is Form.DEADLINE:
        due_ms = run.results["now"]["timestamp_ms"] + WINDOW_MS
        # A signal in the millisecond of the deadline may be on either side.
        least = sum(signal.at_ms < due_ms for signal in signals)
        return range(least, sum(signal.at_ms <= due_ms for signal in signals) + 1)
    return None
