"""The behaviour of one execution, as both hosts report it."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from enum import StrEnum, auto
from typing import Any

from .history import Event, Run, in_code_order, name_of, read_runs
from .program import PERIOD_MS

REFUSED_CODE = "REFUSED"
"""The preludes replace a function that the SDK refuses to register with one that fails with this code."""
UNHANDLED = "unhandled_signal"
"""The name of the step with which an SDK has a signal listed as an open item."""
READING_SLEEPS = ("flag_check", "guard_open", "tally_period")


class Status(StrEnum):
    COMPLETED = auto()
    FAILED = auto()
    SUSPENDED = auto()
    REFUSED = auto()
    STUCK = auto()


@dataclass(frozen=True)
class Effect:
    """A charge or a refund. The same `key` means the same effect, which may be delivered several times."""

    key: str
    label: str
    value: int = 0
    order: str = ""
    is_refund: bool = False


@dataclass
class Observation:
    status: Status = Status.STUCK
    ending: Any = None
    """The result, or the error code."""
    message: str = ""
    effects: list[Effect] = field(default_factory=list)
    reports: list[tuple[str, int]] = field(default_factory=list)
    """In the order in which the code got their results."""
    runs: list[Run] = field(default_factory=list)
    accepted_signals: int = 0
    buffered_signals: int = 0
    consumed_signals: list[tuple[int, Any]] = field(default_factory=list)
    """The id of the waiting statement, and the payload. A signal that went back to the buffer does not count."""
    read_signals: list[int] = field(default_factory=list)
    """The signals that have set a variable before the code has read it."""
    redelivered_signals: list[int] = field(default_factory=list)
    """The signals that have gone back to the buffer after a listener has received them."""
    listed_signals: list[Any] = field(default_factory=list)
    """The signals that the SDK has reported as unhandled."""
    doubled_signals: list[int] = field(default_factory=list)
    """The listed signals that have also gone back to the buffer."""
    open_items: list[int] = field(default_factory=list)
    """The signals that a block has taken before a further step, and that the node lists because it was stopped."""
    kept_signals: list[int] = field(default_factory=list)
    """Like `open_items`, but without a further step. They did not go back, because the block may store them."""
    stranded_signals: list[int] = field(default_factory=list)
    """The open items that no code could report: another scope has acted, and then a block around both was stopped."""
    was_listed: bool = False
    """A step was suspended while the code went on, which lists the execution as a problem."""
    replay_difference: str = ""
    deploy_error: str = ""
    is_predicted: bool = False
    """`orbit-functions check` has named the execution."""


def has_stopped(event: Event) -> bool:
    """True if the execution has ended, or its code is suspended."""
    is_activation = ".@" in event.get("step", "")
    return event["type"] in ("WorkflowCompleted", "WorkflowFailed") or (
        event["type"] == "StepSuspended" and is_activation
    )


def _read_signals(events: Sequence[Event]) -> Iterator[int]:
    """The signals that a listener has stored before the sleep after which the main code reads them."""
    stored: list[int] = []
    for event in events:
        name = name_of(event)
        if event["type"] == "WorkflowCreated":
            stored.clear()
        elif event["type"] == "StepSucceeded" and re.fullmatch(r"(flag|guard|tally)\d+", name):
            stored.append(event["output"])
        elif event["type"] == "StepSucceeded" and name.startswith(READING_SLEEPS):
            yield from stored


def _redelivered_signals(runs: Sequence[Run]) -> Iterator[int]:
    """A listener has received the signals that arrived before the end of its period."""
    for run in runs:
        for name, period in run.results.items():
            if match := re.fullmatch(r"(?:tally|guard)_period(\d+)", name):
                # A sleep ends at its time, even if its timer fires later.
                due_ms = run.added_ms[name] + PERIOD_MS
                for signal in run.signals.values():
                    is_returned = any(it.statement == int(match[1]) and it.is_returned for it in signal.takes)
                    if signal.seq < period["seq"] and signal.at_ms <= due_ms and is_returned:
                        yield signal.payload


def _listed_signals(events: Sequence[Event]) -> Iterator[Any]:
    outputs: dict[str, Any] = {}
    for event in (it for it in events if it["type"] == "StepSucceeded"):
        outputs[event["step"]] = event.get("output")
        if name_of(event) == UNHANDLED:
            yield outputs.get(event["output"])


def _doubled_signals(events: Sequence[Event]) -> Iterator[Any]:
    outputs: dict[str, Any] = {}
    listed: set[str] = set()
    returned: set[str] = set()
    for event in (*events, {"type": "WorkflowCreated"}):
        if event["type"] == "WorkflowCreated":
            yield from (outputs.get(wait) for wait in sorted(listed & returned))
            listed, returned = set(), set()
        elif event["type"] == "SignalReturned":
            returned.add(event["step"])
        elif event["type"] == "StepSucceeded" and name_of(event) == UNHANDLED:
            listed.add(event["output"])
        elif event["type"] == "StepSucceeded":
            outputs[event["step"]] = event.get("output")


def _open_items(events: Sequence[Event]) -> Iterator[tuple[int, bool, bool]]:
    """Each payload, whether a step has followed it, and whether it is stranded."""
    # For each wait, its payload and the steps that were added after it.
    taken: dict[str, tuple[Any, list[str]]] = {}
    waits: set[str] = set()
    for event in events:
        step = event.get("step", "")
        if event["type"] == "WorkflowCreated":
            taken.clear()
            waits.clear()
        elif event["type"] == "SignalConsumed":
            waits.add(step)
        elif event["type"] == "StepSucceeded" and step in waits:
            taken[step] = event["output"], []
        elif event["type"] == "SignalReturned":
            taken.pop(step, None)
        elif event["type"] == "StepAdded":
            for _, later in taken.values():
                later.append(step)
        elif event["type"] in ("StepCancelled", "StepFailed"):
            for wait, (payload, later) in taken.items():
                inside = [it for it in later if it.startswith(f"{step}.")]
                if wait.startswith(f"{step}."):
                    yield payload, bool(inside), event["type"] == "StepCancelled" and _is_stranded(wait, inside)


def _is_stranded(wait: str, later: Sequence[str]) -> bool:
    scope, _, segment = wait.rpartition(".")
    report = "report" + re.sub(r"\D", "", segment.partition("@")[0])
    is_reported = any(it.rpartition(".")[2].startswith(f"{report}@") for it in later)
    # A scope inside that of the wait is other code too, unless it has begun after the signal.
    own = [it for it in later if it.rpartition(".")[0] == scope]
    return not is_reported and any(not it.startswith(tuple(own)) for it in later)


def read_history(events: Sequence[Event]) -> Observation:
    """Reads the events of all runs. The host adds the effects, which a history does not prove."""
    runs = read_runs(events)
    consumed = [signal for run in runs for signal in run.signals.values() if signal.is_consumed]
    events = in_code_order(events)
    open_items = list(_open_items(events))
    seen = Observation(
        runs=runs,
        consumed_signals=[(signal.takes[-1].statement, signal.payload) for signal in consumed],
        read_signals=list(_read_signals(events)),
        listed_signals=list(_listed_signals(events)),
        doubled_signals=list(_doubled_signals(events)),
        redelivered_signals=list(_redelivered_signals(runs)),
        open_items=[payload for payload, has_step, _ in open_items if has_step],
        kept_signals=[payload for payload, has_step, _ in open_items if not has_step],
        stranded_signals=[payload for payload, _, is_stranded in open_items if is_stranded],
    )
    # A new run begins by receiving the buffered signals of the last one again.
    is_carried = False
    for event in events:
        match event["type"]:
            case "WorkflowCreated" | "WorkflowStarted":
                is_carried = event["type"] == "WorkflowCreated" and event["run"] > 1
            case "SignalReceived":
                seen.accepted_signals += not is_carried
            case "StepSucceeded" if name_of(event).startswith("report"):
                seen.reports.append((event["output"]["label"], event["output"]["seen"]))
            case "StepSuspended" if not has_stopped(event):
                seen.was_listed = True
            case "StepSuspended":
                seen.status, seen.ending = Status.SUSPENDED, event["error"]["code"]
                seen.message = event["error"]["message"]
            case "WorkflowCompleted":
                seen.status, seen.ending = Status.COMPLETED, event["output"]
            case "WorkflowFailed":
                seen.ending, seen.message = event["error"]["code"], event["error"]["message"]
                seen.status = Status.REFUSED if seen.ending == REFUSED_CODE else Status.FAILED
        seen.buffered_signals = event.get("unconsumed_signals", seen.buffered_signals)
    return seen
