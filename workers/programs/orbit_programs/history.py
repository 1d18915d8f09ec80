"""Two orders of a history: the one in which signals and results arrived, and the one in which the code got them."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from math import inf
from typing import Any

Event = Mapping[str, Any]

SDK_STATEMENT = 0
"""The statement of a wait that an SDK adds for itself. Such a wait must return its signal."""


@dataclass
class Take:
    """A wait holds a signal from `start` to `end`. Those and `added`, the start of the wait, are sequence numbers."""

    statement: int
    added: int
    start: int
    end: float = inf

    @property
    def is_returned(self) -> bool:
        return self.end < inf


@dataclass
class Arrival:
    """A signal in one run. `payload` is known once a wait has taken it."""

    name: str
    seq: int
    at_ms: int
    payload: Any = None
    takes: list[Take] = field(default_factory=list)

    @property
    def is_consumed(self) -> bool:
        return bool(self.takes) and not self.takes[-1].is_returned


@dataclass
class Run:
    """The order of arrival. It ignores `ResultReleased`, so it can judge the node's releases."""

    signals: dict[int, Arrival] = field(default_factory=dict)
    """By sequence number."""
    results: dict[str, Event] = field(default_factory=dict)
    """The last `StepSucceeded` of each step name."""
    added_ms: dict[str, int] = field(default_factory=dict)
    """The time of the last `StepAdded` of each step name."""
    reports: dict[str, int] = field(default_factory=dict)
    """The sequence number of each label."""
    unfinished: dict[str, int] = field(default_factory=dict)
    """The statement of each step that has not succeeded, by its key."""


def name_of(event: Event) -> str:
    return str(event.get("step", "")).rpartition(".")[2].partition("@")[0]


def statement_of(name: str) -> int:
    return int(re.sub(r"\D", "", name) or SDK_STATEMENT)


def read_runs(events: Sequence[Event]) -> list[Run]:
    runs: list[Run] = []
    added: dict[str, int] = {}
    taking: dict[str, Arrival] = {}
    for event in events:
        step = event.get("step", "")
        name = name_of(event)
        if event["type"] == "StepSucceeded":
            runs[-1].unfinished.pop(step, None)
        match event["type"]:
            case "WorkflowCreated":
                runs.append(Run())
            case "SignalReceived":
                runs[-1].signals[event["seq"]] = Arrival(event["signal"], event["seq"], event["timestamp_ms"])
            case "StepAdded":
                added[step] = event["seq"]
                runs[-1].added_ms[name] = event["timestamp_ms"]
                runs[-1].unfinished[step] = statement_of(name)
            case "SignalConsumed":
                taking[step] = runs[-1].signals[event["signal_seq"]]
                taking[step].takes.append(Take(statement_of(name), added[step], event["seq"]))
            case "SignalReturned":
                runs[-1].signals[event["signal_seq"]].takes[-1].end = event["seq"]
            case "StepSucceeded" if step in taking:
                taking.pop(step).payload = event["output"]
            case "StepSucceeded" if name.startswith("report"):
                runs[-1].reports[event["output"]["label"]] = event["seq"]
            # A listener's clock readings have a key, and must not hide the one from which a deadline derives.
            case "StepSucceeded" if ".now@k" not in step:
                runs[-1].results[name] = event
    return runs


def in_code_order(events: Sequence[Event]) -> list[Event]:
    """Moves each held `StepSucceeded` to its release. One that is taken back, or never released, keeps its place."""
    ordered: list[Event | None] = []
    places: dict[str, int] = {}
    for event in events:
        step = event.get("step", "")
        match event["type"]:
            case "WorkflowCreated":
                places.clear()
            case "StepSucceeded":
                places[step] = len(ordered)
            case "SignalReturned" | "StepFailed":
                places.pop(step, None)
            case "ResultReleased" if step in places:
                place = places.pop(step)
                ordered.append(ordered[place])
                ordered[place] = None
        ordered.append(event)
    return [event for event in ordered if event and event["type"] != "ResultReleased"]
