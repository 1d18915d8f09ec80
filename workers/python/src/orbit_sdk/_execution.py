"""Reads and controls one execution."""

import asyncio
import logging
import uuid
from collections.abc import AsyncGenerator, AsyncIterator, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Literal, Unpack, overload

from . import _json, _listing, _stream, _times
from ._errors import ExecutionFailed, OrbitError
from ._functions.names import step_id
from ._functions.targets import Signal
from ._gen import orbit_pb2 as pb
from ._reply import ReplyOptions, SignalStart, send_and_wait
from ._rpc import ATTEMPT_SECONDS

if TYPE_CHECKING:
    from ._client import Client

log = logging.getLogger("orbit_sdk")

WAIT_SECONDS = 20
EXPLAIN_SECONDS = 2
FINISHED = frozenset({"COMPLETED", "FAILED", "CANCELLED", "TIMED_OUT"})


def signal_request(id: str, name: str, payload: bytes | None, dedup_id: str | None) -> pb.SignalExecutionRequest:
    dedup_id = str(uuid.uuid4()) if dedup_id is None else dedup_id
    return pb.SignalExecutionRequest(execution_id=id, signal=name, payload=payload, dedup_id=dedup_id)


class Execution:
    """The handle of an execution. Methods that take a `type` raise ValueError if the value does not match it."""

    def __init__(self, client: Client, id: str, created: bool = False) -> None:
        self._call, self.id = client._rpc.call, id
        self.__rpc, self.__payloads = client._rpc, client._payloads
        self.created = created
        """True if the call that returned this handle started the execution. If you chose the id and a response was
        lost, the client's retry finds the execution and reports False."""

    def __repr__(self) -> str:
        return f"Execution({self.id!r})"

    async def state(self) -> dict[str, Any]:
        """Returns the state of the latest run, in the form of the HTTP API."""
        request = pb.GetExecutionRequest(execution_id=self.id)
        return dict(_json.parse((await self._call("OrbitService/GetExecution", request, pb.ExecutionState)).state))

    async def signal(self, name: str, payload: Any = None, *, dedup_id: str | None = None) -> None:
        """Sends a signal. Signals with the same `dedup_id` are delivered once."""
        request = signal_request(self.id, name, await self.__payloads.encode(payload), dedup_id)
        await self._call("OrbitService/SignalExecution", request, pb.SignalExecutionResponse)

    @overload
    async def signal_and_wait[T, R](
        self, signal: Signal[T, R], payload: T = ..., **options: Unpack[ReplyOptions]
    ) -> R: ...
    @overload
    async def signal_and_wait(self, signal: str, payload: Any = None, **options: Unpack[ReplyOptions]) -> Any: ...
    async def signal_and_wait(
        self,
        signal: Signal[Any, Any] | str,
        payload: Any = None,
        *,
        start: SignalStart | None = None,
        dedup_id: str | None = None,
        timeout: float | None = None,
    ) -> Any:
        """Sends a signal and returns its reply. A repeat with the same `dedup_id` gets the same reply.

        Raises `SignalUnanswered` if no reply can follow, and `ReplyTimeout` after `timeout` seconds.
        """
        seconds = None if timeout is None else _times.to_seconds("timeout", timeout)
        signal = Signal(signal) if isinstance(signal, str) else signal
        decode = _json.decoder(signal.reply)
        request = signal_request(self.id, signal.name, await self.__payloads.encode(payload), dedup_id)
        if start is not None:
            fields: dict[str, Any] = {**vars(start), "input": await self.__payloads.encode(start.input)}
            request.start.CopyFrom(pb.SignalStart(**fields))
        reply = _json.parse(await send_and_wait(self.__rpc, request, seconds))
        return decode(await self.__payloads.load(reply, "reply"), "reply")

    async def cancel(self, reason: str = "", *, force: bool = False) -> None:
        """Cancels the execution. `force` skips its compensations."""
        request = pb.CancelExecutionRequest(execution_id=self.id, reason=reason, force=force)
        await self._call("OrbitService/CancelExecution", request, pb.ExecutionState)

    async def pause(self) -> None:
        """Stops the workflow from advancing. Signals and task results are still recorded."""
        request = pb.PauseExecutionRequest(execution_id=self.id)
        await self._call("OrbitService/PauseExecution", request, pb.ExecutionState)

    async def resume(self) -> None:
        """Continues a paused execution."""
        request = pb.ResumeExecutionRequest(execution_id=self.id)
        await self._call("OrbitService/ResumeExecution", request, pb.ExecutionState)

    async def redrive(
        self,
        steps: str | Sequence[str] | None = None,
        *,
        action: Literal["retry", "resolve", "fail"] = "retry",
        output: Any = None,
        input: Any = None,
        change_compensations: bool = False,
        end_attempt: bool = False,
    ) -> None:
        """Continues a failed execution, or acts on the suspended units of a running one.

        `steps` are unit keys, and default to all eligible units. `resolve` makes them succeed with `output`. A redrive
        is not idempotent, so an unknown outcome raises `OrbitError`; check the state before repeating it.

        `input` replaces the workflow's input. With `change_compensations`, it may change the compensation of earlier
        work. `end_attempt` first ends the running attempts of `steps`. Nodes up to 0.8.0 ignore these three.

        It logs the node's warnings, such as one about finished work that runs again.
        """
        if steps is not None and not steps:
            raise ValueError("steps is empty; pass None to redrive all eligible units")
        keys = [steps] if isinstance(steps, str) else steps
        data = await self.__payloads.encode(output)
        request = pb.RedriveExecutionRequest(
            execution_id=self.id,
            steps=keys,
            action=action,
            output=data,
            input=await self.__payloads.encode(input),
            change_compensations=change_compensations,
            end_attempt=end_attempt,
        )
        response = await self._call("OrbitService/RedriveExecution", request, pb.ExecutionState, idempotent=False)
        for warning in (_json.parse(response.state) or {}).get("warnings", ()):
            log.warning("redrive of %s: %s", self.id, warning)

    async def delete(self) -> None:
        """Deletes a finished execution. A request with an unknown outcome is not retried, as the id may be reused."""
        request = pb.DeleteExecutionRequest(execution_id=self.id)
        await self._call("OrbitService/DeleteExecution", request, pb.DeleteExecutionResponse, idempotent=False)

    async def history(
        self, *, run: int | None = None, start: int = 1, page_size: int | None = None
    ) -> AsyncIterator[dict[str, Any]]:
        """Yields the events of a run, by default the latest, from the sequence number `start` to the present."""
        request = pb.GetHistoryRequest(execution_id=self.id, run=run, limit=page_size)
        while True:
            setattr(request, "from", start)
            page = await self._call("OrbitService/GetHistory", request, pb.GetHistoryResponse)
            for event in page.events:
                yield _json.parse(event)
            if not page.HasField("next"):
                return
            request.run, start = page.run, page.next

    def stream(
        self, *, run: int | None = None, start: int = 1, omit_payloads: bool = False
    ) -> AsyncGenerator[_stream.Update]:
        """Yields events and heartbeat details until the execution ends. It begins like `history`.

        After a broken connection it resumes on any node, and no event is lost or repeated. Leave the loop to cancel it.
        """
        request = pb.StreamExecutionRequest(execution_id=self.id, run=run, omit_payloads=omit_payloads)
        setattr(request, "from", start)
        return _stream.follow(self.__rpc, request)

    async def runs(self) -> AsyncIterator[_listing.RunSummary]:
        """Yields the runs, oldest first."""
        request = pb.ListRunsRequest(execution_id=self.id)
        while True:
            page = await self._call("OrbitService/ListRuns", request, pb.ListRunsResponse)
            for run in page.runs:
                yield _listing.run_summary(run)
            if not page.HasField("next"):
                return
            setattr(request, "from", page.next)

    async def units(self, prefix: str = "", *, run: int | None = None) -> AsyncIterator[tuple[str, dict[str, Any]]]:
        """Yields the key and state of each unit whose key starts with `prefix`, including those that `state` omits."""
        if run is None:  # All pages must come from one run.
            run = (await self.state())["run"]
        request = pb.ListUnitsRequest(execution_id=self.id, run=run, prefix=prefix)
        while True:
            page = await self._call("OrbitService/ListUnits", request, pb.ListUnitsResponse)
            for unit in _json.parse(page.units).items():
                yield unit
            if not page.HasField("next_cursor"):
                return
            request.cursor = page.next_cursor

    @overload
    async def query[T](self, name: str, type: type[T], *, wait: float = 0) -> T | None: ...
    @overload
    async def query(self, name: str, type: Any = Any, *, wait: float = 0) -> Any: ...
    async def query(self, name: str, type: Any = Any, *, wait: float = 0) -> Any:
        """Evaluates a query. Returns None if it has no value within `wait` seconds (at most 300)."""
        wait_ms = _times.duration_ms("wait", wait)
        request = pb.QueryExecutionRequest(execution_id=self.id, query=name and step_id(name), wait_ms=wait_ms)
        timeout = wait_ms / 1000 + ATTEMPT_SECONDS
        response = await self._call("OrbitService/QueryExecution", request, pb.QueryExecutionResponse, timeout=timeout)
        if response.omitted:
            raise OrbitError("PAYLOAD_TOO_LARGE", f"the value of query {name} is too large; query less data")
        value = await self.__payloads.load(_json.parse(response.value), name)
        return None if value is None else _json.decoder(type)(value, name)

    @overload
    async def result[T](self, type: type[T]) -> T: ...
    @overload
    async def result(self, type: Any = Any) -> Any: ...
    async def result(self, type: Any = Any) -> Any:
        """Waits for the last run to end. Returns its output, or raises `ExecutionFailed`."""
        decode = _json.decoder(type)
        return decode(await self._output(await self.__wait()), "output")

    async def _result_within(self, type: Any, seconds: float | None) -> Any:
        try:
            return await asyncio.wait_for(self.result(type), seconds)
        except TimeoutError:
            message = f"the execution {self.id} has not finished after {seconds} s"
        with suppress(OrbitError, TimeoutError):
            request = pb.ExplainExecutionRequest(execution_id=self.id)
            explaining = self._call("OrbitService/ExplainExecution", request, pb.Explanation)
            message += f": {(await asyncio.wait_for(explaining, EXPLAIN_SECONDS)).message}"
        raise TimeoutError(message)

    async def __wait(self) -> pb.ExecutionState:
        request = pb.WaitExecutionRequest(execution_id=self.id, timeout_ms=WAIT_SECONDS * 1000)
        timeout = WAIT_SECONDS + ATTEMPT_SECONDS
        while True:
            response = await self._call("OrbitService/WaitExecution", request, pb.ExecutionState, timeout=timeout)
            if response.summary.status in FINISHED:
                return response
            await asyncio.sleep(0.1)  # A node that is shutting down responds without waiting.

    async def _output(self, response: pb.ExecutionState) -> Any:
        """The output in a final state. If the state is empty or unfinished, it waits for the final one."""
        if response.summary.status not in FINISHED:
            response = await self.__wait()
        state = _json.parse(response.state)
        if (status := response.summary.status) != "COMPLETED":
            error = {"code": status, "message": ""} | (state.get("error") or {})
            raise ExecutionFailed(error["code"], error["message"], status=status, details=error.get("details"))
        if "output" in state.get("omitted", ()):
            run = pb.GetPayloadRequest(execution_id=self.id, run=response.summary.run)
            try:
                output = await self._call("PayloadService/GetOutput", run, pb.GetPayloadResponse)
            except OrbitError as failure:
                if failure.code not in ("METHOD_NOT_ALLOWED", "UNIMPLEMENTED"):
                    raise
                hint = f"upgrade the node or read GET /v1/executions/{self.id}/output"
                raise OrbitError("PAYLOAD_TOO_LARGE", f"the execution completed with a large output; {hint}") from None
            state["output"] = _json.parse(output.payload)
        return await self.__payloads.load(state.get("output"), "output")
