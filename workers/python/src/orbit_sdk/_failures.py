"""Converts whatever a handler raises into the failure to report."""

import asyncio
import traceback
from collections.abc import Iterator
from datetime import timedelta
from itertools import islice

from ._errors import Failure

STACK_BYTES = 8 << 10
MAX_CAUSES = 8
CAUSE_CHARACTERS = 1000
MAX_DEPTH = 32
MAX_DELAY_MS = 2**53


def declared(error: BaseException) -> Failure | None:
    """The failure that `error` is or wraps, or STOPPED for a cancellation. None for an unhandled exception."""
    if isinstance(error, asyncio.CancelledError):
        return Failure("STOPPED", "the task was cancelled or timed out", unknown=True)
    leaves = list(islice(_leaves(error, MAX_DEPTH), 10_000))
    failures = [leaf for leaf in leaves if isinstance(leaf, Failure) and leaf.code is not None]
    if not failures:
        return None
    chosen = next((failure for failure in failures if not failure.retryable), failures[0])
    # Another member of the group may have had its side effect, or may ask for a longer delay.
    unknown = len(failures) < len(leaves) or any(failure.unknown for failure in failures)
    delay_ms = max(map(retry_after_ms, failures))
    if unknown == bool(chosen.unknown) and delay_ms == retry_after_ms(chosen):
        return chosen
    return Failure(
        chosen.code,
        chosen.message,
        retryable=chosen.retryable,
        unknown=unknown,
        details=chosen.details,
        retry_after=delay_ms / 1000 or None,
    )


def as_failure(error: BaseException) -> Failure | None:
    """The first failure that `error` is or wraps, unless it also has another exception."""
    leaves = list(_leaves(error, MAX_DEPTH))
    failures = [leaf for leaf in leaves if isinstance(leaf, Failure) and leaf.code is not None]
    return failures[0] if len(failures) == len(leaves) else None


def final(failure: Failure) -> Failure:
    """A copy that is not retried."""
    return Failure(failure.code, failure.message, retryable=False, unknown=failure.unknown, details=failure.details)


def retry_after_ms(failure: Failure) -> int:
    """The delay that `failure` requests, or 0 if it has no usable one."""
    try:
        delay = vars(failure).get("_orbit_retry_after")
        seconds = delay.total_seconds() if isinstance(delay, timedelta) else float(delay or 0)
    except Exception:  # noqa: BLE001 - an unusable delay must not replace the failure
        return 0
    return round(min(seconds * 1000, MAX_DELAY_MS)) if seconds > 0 else 0


def unhandled(error: BaseException, *, stack_trace: bool) -> Failure:
    """UNHANDLED_ERROR, with the causes in the message. Never raises, even if reading `error` does."""
    failure = Failure("UNHANDLED_ERROR", type(error).__name__, unknown=True)
    failure.__cause__ = error
    try:
        causes = (_summary(cause)[:CAUSE_CHARACTERS] for cause in islice(_causes(error, {id(error)}), MAX_CAUSES))
        failure.message = "; caused by ".join([_summary(error), *causes])
        if stack_trace:
            # Python prints the innermost frame last.
            stack = "".join(traceback.format_exception(error)).encode(errors="replace")[-STACK_BYTES:]
            failure.details = {"stack": stack.decode(errors="ignore")}
    except BaseException:  # noqa: BLE001, S110 - the name of the type must do
        pass
    return failure


def _leaves(error: BaseException, depth: int) -> Iterator[BaseException]:
    """Opens groups and follows `raise … from`, but not into a failure."""
    if isinstance(error, Failure) or not depth:
        yield error
    elif isinstance(error, BaseExceptionGroup):
        for member in error.exceptions:
            yield from _leaves(member, depth - 1)
    elif error.__cause__ is not None:
        yield from _leaves(error.__cause__, depth - 1)
    else:
        yield error


def _causes(error: BaseException, seen: set[int]) -> Iterator[BaseException]:
    members = error.exceptions if isinstance(error, BaseExceptionGroup) else ()
    for cause in (*members, error.__cause__ if error.__suppress_context__ else error.__context__):
        if cause is not None and id(cause) not in seen:
            seen.add(id(cause))
            yield cause
            yield from _causes(cause, seen)


def _summary(error: BaseException) -> str:
    return "".join(traceback.format_exception_only(error)).strip()
