"""Schedules, which start a workflow by a cron expression or at an interval."""

from dataclasses import dataclass
from datetime import datetime
from typing import TYPE_CHECKING, Any, Literal, TypedDict, Unpack

from . import _json, _times
from ._execution import Execution
from ._gen import orbit_pb2 as pb
from ._listing import to_time

if TYPE_CHECKING:
    from ._client import Client

INPUT_BYTES = 256 << 10


class ScheduleSettings(TypedDict, total=False):
    """Keywords that configure a schedule. Durations are written as in workflow documents, such as `"12h"`."""

    cron: str | None
    timezone: str | None
    """The IANA zone of `cron`. The default is UTC."""
    interval: str | None
    version: str | None
    """By default, each occurrence uses the workflow's latest version."""
    overlap: Literal["skip", "buffer_one", "allow", "cancel_running"] | None
    catch_up_window: str | None
    """After downtime, missed occurrences up to this age run. By default only the latest runs."""
    jitter: str | None
    paused: bool
    fairness_key: str | None
    priority: int | None


@dataclass(frozen=True)
class Occurrence:
    """An occurrence of a schedule. `reason` and `message` explain why no execution started."""

    scheduled_at: datetime
    through: datetime | None
    """The last time, if this stands for several skipped occurrences."""
    cause: str
    outcome: str
    execution_id: str | None
    reason: str | None
    message: str | None


@dataclass(frozen=True)
class ScheduleState:
    """The settings and activity of a schedule. A list omits `input`, and has only the newest of `recent`."""

    id: str
    workflow: str
    input: Any
    settings: ScheduleSettings
    revision: int
    next_times: list[datetime]
    running: list[str]
    """The ids of its running executions, up to the newest 20."""
    recent: list[Occurrence]
    """The last 20 occurrences, newest first."""
    warnings: list[str]


class Schedule:
    """The handle of a schedule. An update, delete, trigger or backfill with an unknown outcome is not retried."""

    def __init__(self, client: Client, id: str) -> None:
        self._client, self._call, self.id = client, client._rpc.call, id

    def __repr__(self) -> str:
        return f"Schedule({self.id!r})"

    async def create(
        self, workflow: str, input: Any = None, *, replace: bool = False, **settings: Unpack[ScheduleSettings]
    ) -> ScheduleState:
        """Creates the schedule, with `cron` or `interval`. If it exists with other settings, this needs `replace`."""
        data = await self._client._payloads.encode(input, INPUT_BYTES)
        request = pb.CreateScheduleRequest(
            schedule_id=self.id, workflow=workflow, input=data, replace=replace, **settings
        )
        return schedule_state(await self._call("OrbitService/CreateSchedule", request, pb.Schedule))

    async def state(self) -> ScheduleState:
        """Returns the settings, the next five times and the recent occurrences."""
        request = pb.GetScheduleRequest(schedule_id=self.id)
        return schedule_state(await self._call("OrbitService/GetSchedule", request, pb.Schedule))

    async def update(
        self,
        *,
        workflow: str | None = None,
        input: Any = None,
        revision: int | None = None,
        **settings: Unpack[ScheduleSettings],
    ) -> ScheduleState:
        """Changes the given settings; `""` restores a default. A stale `revision` fails with SCHEDULE_CONFLICT."""
        data = await self._client._payloads.encode(input, INPUT_BYTES)
        request = pb.UpdateScheduleRequest(
            schedule_id=self.id, workflow=workflow, input=data, revision=revision, **settings
        )
        return schedule_state(await self._call("OrbitService/UpdateSchedule", request, pb.Schedule, idempotent=False))

    async def delete(self) -> None:
        """Deletes the schedule. Its executions continue."""
        request = pb.DeleteScheduleRequest(schedule_id=self.id)
        await self._call("OrbitService/DeleteSchedule", request, pb.DeleteScheduleResponse, idempotent=False)

    async def pause(self) -> None:
        """Pauses the schedule, and discards its waiting occurrences and backfills."""
        await self._call("OrbitService/PauseSchedule", pb.PauseScheduleRequest(schedule_id=self.id), pb.Schedule)

    async def resume(self) -> None:
        """Resumes the schedule. Occurrences during the pause are skipped."""
        await self._call("OrbitService/ResumeSchedule", pb.ResumeScheduleRequest(schedule_id=self.id), pb.Schedule)

    async def trigger(self) -> Execution:
        """Starts an execution now, even if the schedule is paused or has one running."""
        method, request = "OrbitService/TriggerSchedule", pb.TriggerScheduleRequest(schedule_id=self.id)
        response = await self._call(method, request, pb.TriggerScheduleResponse, idempotent=False)
        return Execution(self._client, response.execution_id, created=True)

    async def backfill(self, since: datetime, until: datetime, *, keep_live: bool = False) -> int:
        """Queues the past occurrences at or after `since` and before `until`, and returns their number.

        With `keep_live`, every occurrence that becomes due meanwhile also runs. That needs cluster format 5, and nodes
        up to 0.8.0 ignore it.
        """
        period: dict[str, Any] = {
            "from": _times.rfc_3339("since of a backfill", since),
            "to": _times.rfc_3339("until of a backfill", until),
        }
        request = pb.BackfillScheduleRequest(schedule_id=self.id, **period)
        if keep_live:
            request.keep_live = True
        method = "OrbitService/BackfillSchedule"
        return (await self._call(method, request, pb.BackfillScheduleResponse, idempotent=False)).occurrences


def schedule_state(schedule: pb.Schedule) -> ScheduleState:
    settings: Any = {name: getattr(schedule, name) or None for name in ScheduleSettings.__annotations__}
    return ScheduleState(
        id=schedule.schedule_id,
        workflow=schedule.workflow,
        input=_json.parse(schedule.input),
        settings=settings | {"paused": schedule.paused},
        revision=schedule.revision,
        next_times=[to_time(time) for time in schedule.next_at_ms],
        running=list(schedule.running),
        recent=[_occurrence(entry) for entry in schedule.recent],
        warnings=list(schedule.warnings),
    )


def _occurrence(entry: pb.ScheduleOccurrence) -> Occurrence:
    return Occurrence(
        scheduled_at=to_time(entry.scheduled_at_ms),
        through=to_time(entry.through_ms) if entry.HasField("through_ms") else None,
        cause=entry.cause,
        outcome=entry.outcome,
        execution_id=entry.execution_id or None,
        reason=entry.reason or None,
        message=entry.message or None,
    )
