"""The options of steps, and their form in a spec."""

import math
import re
from collections.abc import Callable, Mapping, Sequence
from datetime import timedelta
from typing import Any, Literal, TypedDict, Unpack

from .definition import Uses
from .targets import Target

Duration = timedelta | float | str
"""A timedelta, seconds, or a text such as `3d` or `1h30m`."""

UNIT_MS = {"ms": 1, "s": 1000, "m": 60_000, "h": 3_600_000, "d": 86_400_000}
DURATION_PART = r"(\d+(?:\.\d+)?)(ms|s|m|h|d)"
MAX_DURATION_MS = 100 * 365 * UNIT_MS["d"]
DURATIONS = ("timeout", "queue_timeout", "heartbeat_timeout", "deadline", "initial_delay", "max_delay")


class Retry(TypedDict, total=False):
    """A retry policy, as in a document."""

    max_attempts: int
    initial_delay: Duration
    multiplier: float
    max_delay: Duration
    jitter: float
    non_retryable: Sequence[str | type[BaseException]]
    """Error codes. An inline step or a scope also takes exception classes."""


class NameOptions(TypedDict, total=False):
    key: str | int | None
    late: Literal["run", "skip"] | None
    was: str | None


class BlockOptions(NameOptions, total=False):
    deadline: Duration | None


class ScopeOptions(BlockOptions, total=False):
    compensate: Compensation | Target[Any, Any] | Callable[..., Any] | None


class WaitOptions(BlockOptions, total=False):
    timeout: Duration | None
    on_failure: Literal["suspend"] | None


class FailureOptions(TypedDict, total=False):
    retry: Retry | None
    on_failure: Literal["suspend"] | None


class TaskOptions(FailureOptions, total=False):
    timeout: Duration | None
    queue_timeout: Duration | None
    heartbeat_timeout: Duration | None


class RetriedScopeOptions(ScopeOptions, total=False):
    retry: Retry | None


class SendOptions(ScopeOptions, FailureOptions, total=False):
    pass


class StepOptions(ScopeOptions, TaskOptions, total=False):
    pass


class StartOptions(StepOptions, total=False):
    id: str | None


class CallOptions(StepOptions, total=False):
    language: str | None


class Compensation:
    """A compensation with settings. With `always`, it also runs when the function succeeds."""

    def __init__(
        self, target: Target[Any, Any] | Callable[..., Any], *, always: bool = False, **options: Unpack[TaskOptions]
    ) -> None:
        self.target, self.always, self.options = target, always, options


def milliseconds(duration: Duration) -> int:
    if isinstance(duration, str) and re.fullmatch(f"(?:{DURATION_PART})+", duration):
        return round(sum(float(number) * UNIT_MS[unit] for number, unit in re.findall(DURATION_PART, duration)))
    seconds = duration.total_seconds() if isinstance(duration, timedelta) else duration
    if isinstance(seconds, bool) or not isinstance(seconds, int | float) or not -math.inf < seconds < math.inf:
        raise ValueError(f'a duration is a timedelta, seconds or a text such as "3d"; got {duration!r}')
    return max(0, round(seconds * 1000))  # The time until a date is negative once that has passed.


def take_error_classes(options: Mapping[str, Any]) -> tuple[dict[str, Any], tuple[type[BaseException], ...]]:
    """Separates the classes in `non_retryable`, which only the worker can match."""
    retry = options.get("retry")
    listed = retry.get("non_retryable") if isinstance(retry, Mapping) else None
    if not retry or not isinstance(listed, list | tuple):
        return dict(options), ()
    classes = tuple(it for it in listed if isinstance(it, type) and issubclass(it, BaseException))
    codes = [it for it in listed if it not in classes]
    return {**options, "retry": {**retry, "non_retryable": codes}}, classes


def key_text(key: str | int) -> str:
    if isinstance(key, bool) or not isinstance(key, str | int):
        raise TypeError(f"a key must be a string or an integer; got {type(key).__name__}")
    return key if isinstance(key, str) else str(int(key))


def spec_fields(options: Mapping[str, Any], allowed: Any, uses: Uses) -> dict[str, Any]:
    """Converts options of the TypedDict `allowed`. The node checks their ranges."""
    fields: dict[str, Any] = {}
    for name, value in options.items():
        if name not in allowed.__optional_keys__:
            raise TypeError(f"unknown option {name!r}; use {', '.join(allowed.__annotations__)}")
        if value is None or name in NameOptions.__optional_keys__:
            continue
        if name in DURATIONS:
            fields[f"{name}_ms"] = milliseconds(value)
        elif name == "retry":
            fields[name] = spec_fields(value, Retry, uses)
        elif name == "compensate":
            fields[name] = _compensation(value if isinstance(value, Compensation) else Compensation(value), uses)
        elif name == "non_retryable" and any(isinstance(it, type) for it in value):
            raise TypeError("only an inline step or a scope takes classes in non_retryable; list error codes")
        elif name == "on_failure":
            if value != "suspend":
                raise ValueError('on_failure can only be "suspend"; catch StepFailed to continue')
            fields["suspend"] = True
        else:
            fields[name] = value
    return fields


def _compensation(compensation: Compensation, uses: Uses) -> dict[str, Any]:
    target = uses.target(compensation.target)
    spec = {"kind": target.kind, "target": target.name} | spec_fields(compensation.options, TaskOptions, uses)
    return spec | {"always": True} if compensation.always else spec
