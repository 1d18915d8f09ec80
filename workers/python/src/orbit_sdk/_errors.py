"""Exceptions of tasks, requests and executions."""

from datetime import timedelta
from typing import TYPE_CHECKING, Any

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

    if not TYPE_CHECKING:
        # Class attributes would become the defaults of a dataclass's fields.
        def __getattr__(self, name):
            defaults = {"code": None, "message": "", "retryable": True, "unknown": False, "details": None}
            if name not in defaults:
                raise AttributeError(f"{type(self).__name__!r} object has no attribute {name!r}")
            return defaults[name]


class OrbitError(_CodedError):
    """A failed request. `code` is Orbit's error code, or the name of the gRPC status if no node supplied one."""


class ExecutionFailed(_CodedError):
    """An execution that ended with the `status` FAILED, CANCELLED or TIMED_OUT."""

    def __init__(self, code: str, message: str = "", *, status: str = "FAILED", details: Any = None) -> None:
        super().__init__(code, message)
        self.status, self.details = status, details
