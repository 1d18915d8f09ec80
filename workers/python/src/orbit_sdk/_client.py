"""Deploys workflows, and starts and finds executions."""

import asyncio
import uuid
from collections.abc import AsyncIterator, Sequence
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any, Self, Unpack, overload

from . import _changes, _deploy, _execution, _json, _listing, _start, _times
from ._blobs.transfer import Blobs, Payloads
from ._callbacks import DeferredResult, KeyedSignal
from ._changes import ChangeOptions, ChangePage
from ._errors import Failure, OrbitError
from ._execution import Execution
from ._functions.definition import Function
from ._gen import orbit_pb2 as pb
from ._interceptor import Interceptor
from ._listing import Count, ExecutionSummary, Filter, Page
from ._rpc import ATTEMPT_SECONDS, Rpc
from ._schedule import Schedule, ScheduleState, schedule_state
from ._start import StartOptions
from ._stub import Stub
from ._transport import Addresses, Tls, Token, Transport

RETRY_SECONDS = 30


class Client:
    """An asyncio client. It retries a request on the next node for `retry_for` seconds, unless that could repeat it.

    `token_file` is read for each request. `stub` reaches the methods of the API that have no counterpart here.
    `blobs` keeps large and binary fields outside Orbit.
    """

    def __init__(
        self,
        address: Addresses = "127.0.0.1:7401",
        *,
        tls: Tls | None = None,
        token: Token = None,
        token_file: str | Path | None = None,
        retry_for: float = RETRY_SECONDS,
        interceptors: Sequence[Interceptor] = (),
        blobs: Blobs | None = None,
    ) -> None:
        retry_seconds = RETRY_SECONDS if retry_for is None else _times.to_seconds("retry_for", retry_for)
        self._rpc = Rpc(Transport(address, tls, token, token_file), retry_seconds, interceptors)
        self._payloads = Payloads(blobs)
        self.stub = Stub(self._rpc)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Closes the connections, which cancels open requests."""
        await self._rpc.close()

    async def deploy(self, source: str | Function[Any, Any]) -> list[str]:
        """Registers the workflows in a YAML text, or a function and those that it uses. Returns the node's warnings."""
        if isinstance(source, Function):
            return await _deploy.deploy_function(self._rpc, source)
        return await _deploy.deploy_source(self._rpc, source)

    async def start(
        self,
        workflow: str,
        input: Any = None,
        *,
        id: str | None = None,
        version: str | None = None,
        priority: int | None = None,
        fairness_key: str | None = None,
        traceparent: str | None = None,
        start_at: datetime | None = None,
        start_after: timedelta | float | None = None,
    ) -> Execution:
        """Starts an execution. Repeating the call with the same `id` and input returns the same execution.

        `start_at`, or `start_after` in seconds, delays its first step. Nodes up to 0.7.0 ignore the delay.
        """
        options = StartOptions(
            id=id,
            version=version,
            priority=priority,
            fairness_key=fairness_key,
            traceparent=traceparent,
            start_at=start_at,
            start_after=start_after,
        )
        request = _start.start_request(workflow, await self._payloads.encode(input), options)
        response = await _start.send(self._rpc, request, options)
        return Execution(self, response.execution_id or request.execution_id, response.created or id is None)

    @overload
    async def start_and_wait[T](
        self, workflow: str, input: Any, type: type[T], *, timeout: float | None = None, **options: Unpack[StartOptions]
    ) -> T: ...
    @overload
    async def start_and_wait(
        self,
        workflow: str,
        input: Any = None,
        type: Any = Any,
        *,
        timeout: float | None = None,
        **options: Unpack[StartOptions],
    ) -> Any: ...
    async def start_and_wait(
        self,
        workflow: str,
        input: Any = None,
        type: Any = Any,
        *,
        timeout: float | None = None,
        **options: Unpack[StartOptions],
    ) -> Any:
        """`start` and then `Execution.result`, in one request if the execution is short.

        Raises TimeoutError after `timeout` seconds. The execution continues, so pass an `id` to find it again.
        """
        decode = _json.decoder(type)
        async with asyncio.timeout(None if timeout is None else _times.to_seconds("timeout", timeout)):
            request = _start.start_request(workflow, await self._payloads.encode(input), options)
            response = await _start.send_with_wait(self._rpc, request, options)
            execution = Execution(self, response.execution_id or request.execution_id)
            try:
                return decode(await execution._output(response.state), "output")
            except OrbitError as error:
                _start.append_note(error, f"execution {execution.id} has started")
                raise

    async def signal_with_start(
        self,
        workflow: str,
        input: Any = None,
        *,
        id: str,
        signal: str,
        payload: Any = None,
        version: str | None = None,
        dedup_id: str | None = None,
        priority: int | None = None,
        fairness_key: str | None = None,
    ) -> Execution:
        """Sends a signal, and atomically starts the execution first if it does not exist.

        Nodes up to 0.8.0 ignore `priority` and `fairness_key`.
        """
        request = _execution.signal_request(id, signal, await self._payloads.encode(payload), dedup_id)
        data = await self._payloads.encode(input)
        request.start.CopyFrom(
            pb.SignalStart(workflow=workflow, version=version, input=data, priority=priority, fairness_key=fairness_key)
        )
        response = await self._rpc.call("OrbitService/SignalExecution", request, pb.SignalExecutionResponse)
        return Execution(self, response.execution_id, response.created)

    async def signal_by_key(
        self,
        workflow: str,
        signal: str,
        payload: Any = None,
        *,
        key: str | int,
        dedup_id: str | None = None,
        ttl: timedelta | float | None = None,
    ) -> KeyedSignal:
        """Sends a signal to the wait that has this correlation key. Those with the same `dedup_id` are delivered once.

        An early signal is kept for `ttl`, a timedelta or seconds. The default is 7 days.
        """
        if isinstance(key, bool) or not isinstance(key, str | int):
            raise TypeError(f"a key must be a string or an integer; got {type(key).__name__}")
        request = pb.SignalByKeyRequest(
            workflow=workflow,
            signal=signal,
            key=key if isinstance(key, str) else str(int(key)),
            payload=await self._payloads.encode(payload),
            dedup_id=str(uuid.uuid4()) if dedup_id is None else dedup_id,
            ttl_ms=None if ttl is None else _times.duration_ms("ttl", ttl),
        )
        sent = await self._rpc.call("OrbitService/SignalByKey", request, pb.SignalByKeyResponse)
        return KeyedSignal(sent.state, sent.duplicate, sent.execution_id or None, _listing.to_time(sent.expires_at_ms))

    async def complete_deferred(self, token: str, output: Any = None) -> DeferredResult:
        """Completes the task of a completion token. Repeating the call is safe. An unknown token is NOT_FOUND."""
        request = pb.CompleteDeferredRequest(token=token, output=await self._payloads.encode(output))
        response = await self._rpc.call("OrbitService/CompleteDeferred", request, pb.DeferredResultResponse)
        return DeferredResult(response.accepted, response.reason or None)

    async def fail_deferred(self, token: str, failure: Failure) -> DeferredResult:
        """Like `complete_deferred`, but fails the attempt. The failure's `retry_after` is ignored."""
        request = pb.FailDeferredRequest(
            token=token,
            error_code=failure.code,
            error_message=str(failure.message),
            retryable=bool(failure.retryable),
            unknown=bool(failure.unknown),
            details=None if failure.details is None else _json.encode(failure.details),
        )
        response = await self._rpc.call("OrbitService/FailDeferred", request, pb.DeferredResultResponse)
        return DeferredResult(response.accepted, response.reason or None)

    def execution(self, id: str) -> Execution:
        """Returns the handle of an existing execution, without a request."""
        return Execution(self, id)

    async def list_executions(
        self, *, page_size: int | None = None, **filter: Unpack[Filter]
    ) -> AsyncIterator[ExecutionSummary]:
        """Yields the executions that match the `Filter` keywords, newest first. It fetches pages as needed."""
        cursor = None
        while True:
            page = await self.list_page(cursor=cursor, page_size=page_size, **filter)
            for execution in page.executions:
                yield execution
            if (cursor := page.next_cursor) is None:
                return

    async def list_page(
        self, *, cursor: str | None = None, page_size: int | None = None, **filter: Unpack[Filter]
    ) -> Page:
        """Returns one page of `list_executions`. For the next, pass its `next_cursor` with the same filter."""
        fields, statuses = _listing.filter_fields(filter)
        request = pb.ListExecutionsRequest(**fields, statuses=statuses, cursor=cursor, limit=page_size)
        response = await self._rpc.call("OrbitService/ListExecutions", request, pb.ListExecutionsResponse)
        _listing.log_warnings(response.warnings)
        # Nodes up to 0.7.0 ignore `statuses`.
        matches = [summary for summary in response.executions if not statuses or summary.status in statuses]
        return Page([_listing.execution_summary(summary) for summary in matches], response.next_cursor or None)

    async def count_executions(self, **filter: Unpack[Filter]) -> Count:
        """Counts the executions that match the `Filter` keywords."""
        fields, statuses = _listing.filter_fields(filter)
        request = pb.CountExecutionsRequest(filter=pb.ExecutionFilter(**fields), statuses=statuses)
        response = await self._rpc.call("OrbitService/CountExecutions", request, pb.CountExecutionsResponse)
        _listing.log_warnings(response.warnings)
        return Count(response.count, response.at_least)

    async def read_changes(
        self, *, cursor: str | None = None, wait: timedelta | float = 0, **options: Unpack[ChangeOptions]
    ) -> ChangePage:
        """Returns the page of the change feed after `cursor`. With a cursor, it waits up to `wait` seconds for a match.

        Raises `OrbitError` with the code CURSOR_EXPIRED if changes after the cursor are no longer kept.
        """
        request = _changes.request(cursor, _times.duration_ms("wait", wait), options)
        timeout = ATTEMPT_SECONDS + request.wait_ms / 1000
        response = await self._rpc.call("OrbitService/ReadChanges", request, pb.ReadChangesResponse, timeout=timeout)
        return _changes.page(response)

    async def follow_changes(
        self, *, cursor: str | None = None, **options: Unpack[ChangeOptions]
    ) -> AsyncIterator[ChangePage]:
        """Yields the pages of `read_changes` without end, including empty ones, whose cursor has advanced too."""
        while True:
            page = await self.read_changes(cursor=cursor, wait=_changes.FOLLOW_WAIT_SECONDS, **options)
            yield page
            cursor = page.cursor

    def schedule(self, id: str) -> Schedule:
        """Returns the handle of a new or existing schedule, without a request."""
        return Schedule(self, id)

    async def list_schedules(
        self, *, workflow: str | None = None, page_size: int | None = None
    ) -> AsyncIterator[ScheduleState]:
        """Yields schedules, ordered by id. It fetches pages as needed."""
        cursor = None
        while True:
            request = pb.ListSchedulesRequest(workflow=workflow, limit=page_size, cursor=cursor)
            page = await self._rpc.call("OrbitService/ListSchedules", request, pb.ListSchedulesResponse)
            for schedule in page.schedules:
                yield schedule_state(schedule)
            if not (cursor := page.next_cursor):
                return
