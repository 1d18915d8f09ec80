"""Requests and pages of the change feed."""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Literal, TypedDict

from ._gen import orbit_pb2 as pb
from ._listing import check_keywords, one_or_several, to_time

FOLLOW_WAIT_SECONDS = 10


class ChangeOptions(TypedDict, total=False):
    """Keywords of `read_changes` and `follow_changes`. A change must pass all filters that are not None."""

    start: Literal["now", "oldest"] | None
    """The position to begin at without a cursor. The default is `now`."""
    page_size: int | None
    workflow: str | Sequence[str] | None
    """One name, or any of several. `*` stands for any characters."""
    exclude_workflow: str | Sequence[str] | None
    kind: str | Sequence[str] | None
    """The default is all kinds, or only `status` if that filter is given."""
    status: str | Sequence[str] | None
    attention: bool | None
    """If true, only changes after which the execution has a suspended step."""


@dataclass(frozen=True)
class Change:
    """A record of the change feed. It describes the execution after the change."""

    id: str
    """The same in every read."""
    kind: str
    """`status`, `attention`, `version`, `open_items` or `deleted`. Ignore an unknown kind."""
    time: datetime
    execution_id: str
    created_at: datetime
    """The start of the first run. It tells executions with a reused id apart."""
    run: int
    seq: int
    workflow: str
    version: str
    status: str | None
    attention: bool
    error_code: str | None
    expected_failure: bool
    open_items: int | None
    item_kinds: list[str]


@dataclass(frozen=True)
class ChangePage:
    """A page of the change feed. Save `cursor` once the changes are processed, also if there are none."""

    changes: list[Change]
    cursor: str
    has_more: bool
    unavailable_shards: list[int]
    """The shards that could not be read. Their changes follow in later pages."""


def request(cursor: str | None, wait_ms: int, options: ChangeOptions) -> pb.ReadChangesRequest:
    check_keywords(options, ChangeOptions)
    return pb.ReadChangesRequest(
        cursor=cursor,
        start=options.get("start") if cursor is None else None,
        # A retry without a cursor begins at a later "now", and would skip the changes during the wait.
        wait_ms=0 if cursor is None else wait_ms,
        limit=options.get("page_size"),
        workflows=one_or_several("workflow", options.get("workflow")),
        exclude_workflows=one_or_several("exclude_workflow", options.get("exclude_workflow") or None),
        kinds=one_or_several("kind", options.get("kind")),
        statuses=one_or_several("status", options.get("status")),
        attention=bool(options.get("attention")),
    )


def page(response: pb.ReadChangesResponse) -> ChangePage:
    changes = list(map(_change, response.changes))
    return ChangePage(changes, response.cursor, response.has_more, list(response.unavailable_shards))


def _change(change: pb.ExecutionChange) -> Change:
    return Change(
        id=change.id,
        kind=change.kind,
        time=to_time(change.time_ms),
        execution_id=change.execution_id,
        created_at=to_time(change.created_at_ms),
        run=change.run,
        seq=change.seq,
        workflow=change.workflow,
        version=change.version,
        status=change.status or None,
        attention=change.attention,
        error_code=change.error_code or None,
        expected_failure=change.expected_failure,
        open_items=change.open_items if change.HasField("open_items") else None,
        item_kinds=list(change.item_kinds),
    )
