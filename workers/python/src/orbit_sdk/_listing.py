"""Filters and results of requests that list or count."""

import logging
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any, TypedDict

from . import _json, _times
from ._gen import orbit_pb2 as pb


class Filter(TypedDict, total=False):
    """Keywords that select executions. An execution must match all that are given and not None."""

    status: str | Sequence[str] | None
    """One status, or any of several."""
    workflow: str | None
    version: str | None
    schedule: str | None
    """The id of the schedule that started the execution."""
    since: datetime | None
    """Created at or after this time."""
    until: datetime | None
    """Created before this time."""
    attention: bool | None
    """If true, only executions with suspended units."""
    attributes: Mapping[str, str | int | float | bool | datetime] | None


@dataclass(frozen=True)
class ExecutionSummary:
    """An execution in a list. `run` and `status` are those of its latest run."""

    id: str
    run: int
    workflow: str
    version: str
    status: str
    attention: int
    """The number of suspended units."""
    created_at: datetime
    updated_at: datetime
    finished_at: datetime | None
    attributes: dict[str, Any]
    error_code: str | None
    error_message: str | None


@dataclass(frozen=True)
class Page:
    """A page of executions. Only a `next_cursor` of None marks the end; a short or empty page does not."""

    executions: list[ExecutionSummary]
    next_cursor: str | None


@dataclass(frozen=True)
class Count:
    """A number of executions. With `at_least`, the node stopped counting early."""

    count: int
    at_least: bool


@dataclass(frozen=True)
class RunSummary:
    """One run of an execution."""

    run: int
    status: str
    created_at: datetime
    finished_at: datetime | None


def filter_fields(filter: Filter) -> tuple[dict[str, Any], list[str]]:
    """The fields of an `ExecutionFilter`, and the statuses if there are several."""
    if unknown := filter.keys() - Filter.__optional_keys__:
        raise TypeError(f"unknown filter {min(unknown)!r}; use {', '.join(Filter.__annotations__)}")
    status, since, until = filter.get("status"), filter.get("since"), filter.get("until")
    statuses = [name.upper() for name in ([status] if isinstance(status, str) else status or ())]
    if status is not None and not statuses:
        raise ValueError("status is empty; pass None to match every status")
    fields = {
        "status": statuses.pop() if len(statuses) == 1 else None,
        "workflow": filter.get("workflow"),
        "version": filter.get("version"),
        "schedule": filter.get("schedule"),
        "since_ms": since and _times.unix_ms("since", since),
        "until_ms": until and _times.unix_ms("until", until),
        "attention": filter.get("attention"),
        "attributes": {name: _attribute(name, value) for name, value in (filter.get("attributes") or {}).items()},
    }
    return fields, statuses


def execution_summary(summary: pb.ExecutionSummary) -> ExecutionSummary:
    failed = summary.HasField("error")
    return ExecutionSummary(
        id=summary.execution_id,
        run=summary.run,
        workflow=summary.workflow,
        version=summary.version,
        status=summary.status,
        attention=summary.attention,
        created_at=to_time(summary.created_at_ms),
        updated_at=to_time(summary.updated_at_ms),
        finished_at=to_time(summary.finished_at_ms) if summary.HasField("finished_at_ms") else None,
        attributes=_json.parse(summary.attributes) or {},
        error_code=summary.error.code if failed else None,
        error_message=summary.error.message if failed else None,
    )


def run_summary(run: pb.RunSummary) -> RunSummary:
    finished_at = to_time(run.finished_at_ms) if run.HasField("finished_at_ms") else None
    return RunSummary(run.run, run.status, to_time(run.created_at_ms), finished_at)


def _attribute(name: str, value: object) -> str:
    """A value such as an enum or a UUID has the same text as in an input."""
    subject = f"the attribute {name!r}"
    if isinstance(value, datetime):
        return _times.rfc_3339(subject, value)
    message = f"{subject} takes one string, number, boolean or datetime; got {value!r}"
    try:
        encoded = _json.encode(value)
    except (TypeError, ValueError) as error:
        raise TypeError(message) from error
    plain = _json.parse(encoded)
    if not isinstance(plain, str | int | float):
        raise TypeError(message)
    return plain if isinstance(plain, str) else encoded.decode()


def to_time(milliseconds: int) -> datetime:
    return datetime.fromtimestamp(milliseconds / 1000, UTC)


def log_warnings(warnings: Sequence[str]) -> None:
    """Reports the conditions of a filter that the node takes for mistakes."""
    for warning in warnings:
        logging.getLogger("orbit_sdk").warning("filter: %s", warning)
