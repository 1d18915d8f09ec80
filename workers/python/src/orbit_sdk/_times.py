"""Checks the times and durations that callers pass."""

import math
import time
import warnings
from datetime import UTC, datetime, timedelta
from typing import SupportsFloat

TEN_YEARS_SECONDS = 10 * 365 * 86_400


def to_seconds(name: str, duration: timedelta | float) -> float:
    """The result may be negative or infinite, as for an overdue or an unlimited wait."""
    if isinstance(duration, timedelta):
        return duration.total_seconds()
    message = f"{name} must be a timedelta or a number of seconds; got {duration!r}"
    if not isinstance(duration, SupportsFloat):
        raise TypeError(message)
    if math.isnan(duration):
        raise ValueError(message)
    return float(duration)


def duration_ms(name: str, duration: timedelta | float) -> int:
    seconds = to_seconds(name, duration)
    if seconds == math.inf:
        raise ValueError(f"{name} must be finite")
    return round(max(0, seconds) * 1000)


def start_delay_ms(delay: timedelta | float) -> int:
    delay_ms = duration_ms("start_after", delay)
    if not isinstance(delay, timedelta) and is_unix_time(delay_ms / 1000):
        raise ValueError(f"start_after is a delay in seconds, but {delay!r} is a Unix time; use start_at")
    return delay_ms


def is_unix_time(seconds: float) -> bool:
    """True within ten years of the present. As a duration, such a number would be about half a century."""
    return abs(seconds - time.time()) < TEN_YEARS_SECONDS


def with_zone(name: str, value: datetime) -> datetime:
    """A naive datetime is local time, as elsewhere in Python. That suits `now()`, but not `utcnow()`."""
    if not isinstance(value, datetime):
        raise TypeError(f"{name} must be a datetime, such as datetime.fromtimestamp(seconds, UTC); got {value!r}")
    if value.utcoffset() is not None:
        return value
    message = f"{name} has no time zone, and is read as this machine's local time; give it one, as in datetime.now(UTC)"
    warnings.warn(message, RuntimeWarning, stacklevel=2)
    return value.astimezone()


def unix_ms(name: str, value: datetime) -> int:
    return max(0, round(with_zone(name, value).timestamp() * 1000))


def rfc_3339(name: str, value: datetime) -> str:
    return with_zone(name, value).astimezone(UTC).isoformat()
