"""Events for a worker's hooks `on_event` and `on_replay`."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Connected:
    """A node accepted the worker. `reconnects` counts the earlier connections."""

    address: str
    reconnects: int


@dataclass(frozen=True)
class Disconnected:
    """A connection was lost, or an attempt to connect failed."""

    address: str
    reason: str


@dataclass(frozen=True)
class TaskStarted:
    """A task took a slot."""

    task: str
    free_slots: int


@dataclass(frozen=True)
class TaskFinished:
    """A handler ended. `error_code` is None for a success."""

    task: str
    free_slots: int
    seconds: float
    error_code: str | None


@dataclass(frozen=True)
class FunctionReplayed:
    """For `on_replay`: a durable function ran again from the top, against this many recorded steps."""

    function: str
    steps: int


Event = Connected | Disconnected | TaskStarted | TaskFinished
