"""Filters and results of requests that list or count."""

import json
import logging
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any, TypedDict

from . import _json, _times
from ._gen import orbit_pb2 as pb

AttributeValue = str | int | float | bool | datetime


class Filter(TypedDict, total=False):
    """Keywords that select executions. An execution must match all that are given and not None."""

    status: str | Sequence[str] | None
    """One status, or any of several."""
    workflow: str | Sequence[str] | None
    """One workflow, or any of several."""
    version: str | None
    schedule: str | None
    """The id of the schedule that started the execution."""
    since: datetime | None
    """Created at or after this time."""
    until: datetime | None
    """Created before this time."""
    attention: bool | None
    """If true, only executions with suspended units."""
    attributes: Mapping[str, AttributeValue | Sequence[AttributeValue]] | None
    """A list matches any of its values. A key such as `amount.gt` compares, and `*` stands for any attribute."""
    problem: str | None
    """A kind of problem, such as `no_worker`, or `stuck` for any that blocks an unfinished execution."""
    error_code: str | None
    """Failed with this code, or has a suspended or retrying step with it."""
    parent: str | None
    """The id of the parent execution."""
    id_prefix: str | None
    step: str | None
    """Is at this step, as `orbit steps` names it."""
    finished_since: datetime | None
    """Ended at or after this time."""
    finished_until: datetime | None
    """Ended before this time."""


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
    check_keywords(filter, Filter)
    since, until = filter.get("since"), filter.get("until")
    statuses = [name.upper() for name in one_or_several("status", filter.get("status"))]
    workflows = one_or_several("workflow", filter.get("workflow"))
    attributes = dict(_condition(name, value) for name, value in (filter.get("attributes") or {}).items())
    # An older node refuses these keys, whereas it would ignore a new field.
    if len(workflows) > 1:
        if any(not name or "," in name for name in workflows):
            raise ValueError(f"a workflow name cannot be empty or have a comma; got {workflows!r}")
        attributes["$workflows"] = ",".join(workflows)
    if (step := filter.get("step")) is not None:
        attributes["$step"] = step
    ends = {"finished_since": filter.get("finished_since"), "finished_until": filter.get("finished_until")}
    for name, time in ends.items():
        if time is not None:
            attributes[f"${name}"] = str(_times.unix_ms(name, time))
    fields = {
        "status": statuses.pop() if len(statuses) == 1 else None,
        "workflow": workflows[0] if len(workflows) == 1 else None,
        "since_ms": since and _times.unix_ms("since", since),
        "until_ms": until and _times.unix_ms("until", until),
        "attributes": attributes,
    }
    plain = ("version", "schedule", "attention", "problem", "error_code", "parent", "id_prefix")
    return fields | {name: filter.get(name) for name in plain}, statuses


def check_keywords(filter: Mapping[str, object], allowed: Any) -> None:
    if unknown := filter.keys() - allowed.__optional_keys__:
        raise TypeError(f"unknown filter {min(unknown)!r}; use {', '.join(allowed.__annotations__)}")


def one_or_several(name: str, value: str | Sequence[str] | None) -> list[str]:
    """Refuses an empty list, which a node would take for no filter."""
    values = [value] if isinstance(value, str) else list(value or ())
    if value is not None and not values:
        raise ValueError(f"{name} is empty; pass None to match every {name}")
    return values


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


def _condition(name: str, value: object) -> tuple[str, str]:
    """An entry of the filter's `attributes`."""
    if not isinstance(value, list | tuple | set | frozenset):
        return name, _attribute(name, value)
    if not value:
        raise ValueError(f"the list for the attribute {name!r} is empty; omit it to match every value")
    texts = [_attribute(name, item) for item in value]
    return f"{name.removesuffix('.in')}.in", json.dumps(texts, ensure_ascii=False, separators=(",", ":"))


def _attribute(name: str, value: object) -> str:
    """A value such as an enum or a UUID has the same text as in an input."""
    subject = f"the attribute {name!r}"
    if isinstance(value, datetime):
        return _times.rfc_3339(subject, value)
    message = f"{subject} takes one string, number, boolean or datetime, or a list of them; got {value!r}"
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
