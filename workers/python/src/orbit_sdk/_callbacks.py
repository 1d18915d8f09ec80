"""Responses to keyed signals and to the results of deferred tasks."""

from dataclasses import dataclass
from datetime import datetime


@dataclass(frozen=True)
class KeyedSignal:
    """A committed keyed signal."""

    state: str
    """`kept`, `delivering`, `delivered`, `expired` or `rejected`."""
    duplicate: bool
    """True if an earlier request had the same `dedup_id`, including an attempt whose response was lost."""
    execution_id: str | None
    """The receiving execution, if there is one yet."""
    expires_at: datetime
    """The time at which the signal expires if nothing waits for it."""


@dataclass(frozen=True)
class DeferredResult:
    """The response to the result of a deferred task."""

    accepted: bool
    """True if the result was committed, by this request or an identical one."""
    reason: str | None
    """`already used`, `too late`, or the code with which an invalid output has failed the attempt."""
