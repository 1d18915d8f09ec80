"""Exceptions of tasks, requests and executions."""

import logging
import math
from datetime import timedelta
from typing import TYPE_CHECKING, Any

from ._times import is_unix_time

log = logging.getLogger("orbit_sdk")

TRANSIENT_CODES = frozenset({"NO_LEADER", "OVERLOADED", "OUTCOME_UNKNOWN"})


class _CodedError(Exception):
    def __init__(self, code: str, message: str = "") -> None:
        super().__init__(code, message)
        self.code, self.message = code, message

    def __str__(self) -> str:
        return f"{self.code}: {self.message}" if self.message else str(self.code)


class Failure(_CodedError):
    """Raised by a handler to fail its task.

    `code` has the form `[A-Z][A-Z0-9_]*`. Set `unknown` if the side effect may have happened, so that Orbit
    compensates the step. `details` is any JSON value. A subclass, such as a dataclass, may define these as attributes
    instead of calling this constructor. The failure keeps its code inside an exception group, or as the cause of
    `raise … from`.

    `retry_after` is the minimum delay before the next attempt, as a timedelta or in seconds; Orbit caps it at one hour.
    Only this argument sets the delay. Tests read it with `testing.retry_after_ms`.
    """

    def __init__(
        self,
        code: str,
        message: str = "",
        *,
        retryable: bool = True,
        unknown: bool = False,
        details: Any = None,
        retry_after: timedelta | float | None = None,
    ) -> None:
        super().__init__(code, message)
        self.retryable, self.unknown, self.details = retryable, unknown, details
        if retry_after is not None:
            self._orbit_retry_after = retry_after  # A subclass may have its own `retry_after` or `_retry_after`.
            _check_retry_after(code, retry_after)

    if not TYPE_CHECKING:
        # Class attributes would become the defaults of a dataclass's fields.
        def __getattr__(self, name):
            defaults = {"code": None, "message": "", "retryable": True, "unknown": False, "details": None}
            if name not in defaults:
                raise AttributeError(f"{type(self).__name__!r} object has no attribute {name!r}")
            return defaults[name]


def _check_retry_after(code: str, delay: timedelta | float) -> None:
    """Only logs, because an exception would replace the failure."""
    try:
        seconds = delay.total_seconds() if isinstance(delay, timedelta) else float(delay or 0)
    except Exception:  # noqa: BLE001 - the delay can be any object
        seconds = math.nan
    if math.isnan(seconds):
        log.warning("retry_after of the failure %s is ignored: %r is not a timedelta or seconds", code, delay)
    elif is_unix_time(seconds):
        log.warning("retry_after of the failure %s is a Unix time, so the retry waits an hour; pass a delay", code)


class OrbitError(_CodedError):
    """A failed request. `code` is Orbit's error code, or the name of the gRPC status if no node supplied one."""


class ExecutionFailed(_CodedError):
    """An execution that ended with the `status` FAILED, CANCELLED or TIMED_OUT."""

    def __init__(self, code: str, message: str = "", *, status: str = "FAILED", details: Any = None) -> None:
        super().__init__(code, message)
        self.status, self.details = status, details
