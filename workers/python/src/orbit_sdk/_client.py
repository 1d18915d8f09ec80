"""Starts and controls executions."""

import asyncio
import math
import time
import uuid
from typing import Any, Self, TypeVar, overload

import grpc
from google.protobuf.message import Message

from . import _json
from ._errors import TRANSIENT_CODES, ExecutionFailed, OrbitError
from ._gen import orbit_pb2 as pb
from ._transport import CHANNEL_OPTIONS, Addresses, Backoff, Tls, Token, Transport, orbit_error

T = TypeVar("T")
M = TypeVar("M", bound=Message)

RETRIED_CODES = TRANSIENT_CODES | {"UNAVAILABLE", "DEADLINE_EXCEEDED", "CANCELLED", "INTERNAL", "STORAGE_ERROR"}
ATTEMPT_SECONDS = 15
WAIT_SECONDS = 20


class Client:
    """An asyncio client. Every request is idempotent, and is retried on the next node for `retry_for` seconds."""

    def __init__(
        self,
        address: Addresses = "127.0.0.1:7401",
        *,
        tls: Tls | None = None,
        token: Token = None,
        retry_for: float = 30,
    ) -> None:
        self._transport, self._retry_for = Transport(address, tls, token), retry_for
        self._channel: grpc.aio.Channel | None = None
        self._requests: dict[grpc.aio.Channel, int] = {}
        self._closed = False

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Closes the connections, which cancels open requests."""
        self._closed = True
        for channel in list(self._requests):
            await channel.close(None)

    async def deploy(self, source: str) -> list[str]:
        """Registers the workflows in a YAML text, and returns the node's warnings."""
        request = pb.RegisterWorkflowsRequest(source=source, format="yaml")
        response = await self._call("OrbitService/RegisterWorkflows", request, pb.RegisterWorkflowsResponse)
        return [warning for workflow in response.workflows for warning in workflow.warnings]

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
    ) -> "Execution":
        """Starts an execution. Repeating the call with the same `id` and input returns the same execution."""
        request = pb.StartExecutionRequest(
            workflow=workflow,
            version=version,
            input=None if input is None else _json.encode(input),
            execution_id=str(uuid.uuid4()) if id is None else id,
            priority=priority,
            fairness_key=fairness_key,
        )
        headers = (("traceparent", traceparent),) if traceparent else ()
        await self._call("OrbitService/StartExecution", request, pb.StartExecutionResponse, headers=headers)
        return self.execution(request.execution_id)

    def execution(self, id: str) -> "Execution":
        """Returns the handle of an existing execution, without a request."""
        return Execution(self, id)

    async def _call(
        self,
        method: str,
        request: Message,
        response: type[M],
        *,
        wait: float = 0,
        headers: tuple[tuple[str, str], ...] = (),
    ) -> M:
        backoff, deadline = Backoff(), math.inf
        while True:
            channel = self._connect()
            self._requests[channel] += 1
            try:
                call = channel.unary_unary(
                    f"/orbit.api.v1.{method}", type(request).SerializeToString, response.FromString
                )
                return await call(
                    request, timeout=wait + ATTEMPT_SECONDS, metadata=self._transport.metadata() + headers
                )
            except grpc.RpcError as cause:
                error = orbit_error(cause)
                if error.code not in RETRIED_CODES:
                    raise error from None
                if channel is self._channel and error.code != "OVERLOADED":
                    self._channel = None
            finally:
                await self._release(channel)
            deadline = min(deadline, time.monotonic() + self._retry_for)
            if (left := deadline - time.monotonic()) <= 0:
                raise error
            await asyncio.sleep(min(left, backoff.next_delay() + (1 if error.code == "OVERLOADED" else 0)))

    def _connect(self) -> grpc.aio.Channel:
        if self._closed:
            raise RuntimeError("the client is closed")
        if self._channel is None:
            address = self._transport.next_address()
            if credentials := self._transport.credentials():
                self._channel = grpc.aio.secure_channel(address, credentials, CHANNEL_OPTIONS)
            else:
                self._channel = grpc.aio.insecure_channel(address, CHANNEL_OPTIONS)
            self._requests[self._channel] = 0
        return self._channel

    async def _release(self, channel: grpc.aio.Channel) -> None:
        """Closes a replaced channel after its last request."""
        self._requests[channel] -= 1
        if channel is not self._channel and not self._requests[channel]:
            del self._requests[channel]
            await channel.close(None)


class Execution:
    """The handle of an execution. Methods that take a `type` raise ValueError if the value does not match it."""

    def __init__(self, client: Client, id: str) -> None:
        self._call, self.id = client._call, id

    def __repr__(self) -> str:
        return f"Execution({self.id!r})"

    async def state(self) -> dict[str, Any]:
        """Returns the state of the latest run, in the form of the HTTP API."""
        request = pb.GetExecutionRequest(execution_id=self.id)
        return dict(_json.parse((await self._call("OrbitService/GetExecution", request, pb.ExecutionState)).state))

    async def signal(self, name: str, payload: Any = None, *, dedup_id: str | None = None) -> None:
        """Sends a signal. Signals with the same `dedup_id` are delivered once."""
        request = pb.SignalExecutionRequest(
            execution_id=self.id,
            signal=name,
            payload=None if payload is None else _json.encode(payload),
            dedup_id=str(uuid.uuid4()) if dedup_id is None else dedup_id,
        )
        await self._call("OrbitService/SignalExecution", request, pb.SignalExecutionResponse)

    async def cancel(self, reason: str = "", *, force: bool = False) -> None:
        """Cancels the execution. `force` skips its compensations."""
        request = pb.CancelExecutionRequest(execution_id=self.id, reason=reason, force=force)
        await self._call("OrbitService/CancelExecution", request, pb.ExecutionState)

    @overload
    async def query(self, name: str, type: type[T], *, wait: float = 0) -> T | None: ...
    @overload
    async def query(self, name: str, type: Any = Any, *, wait: float = 0) -> Any: ...
    async def query(self, name: str, type: Any = Any, *, wait: float = 0) -> Any:
        """Evaluates a query. Returns None if it has no value within `wait` seconds (at most 300)."""
        request = pb.QueryExecutionRequest(execution_id=self.id, query=name, wait_ms=round(wait * 1000))
        response = await self._call("OrbitService/QueryExecution", request, pb.QueryExecutionResponse, wait=wait)
        if response.omitted:
            raise OrbitError("PAYLOAD_TOO_LARGE", f"the value of query {name} is too large; query less data")
        value = _json.parse(response.value)
        return None if value is None else _json.decoder(type)(value, name)

    @overload
    async def result(self, type: type[T]) -> T: ...
    @overload
    async def result(self, type: Any = Any) -> Any: ...
    async def result(self, type: Any = Any) -> Any:
        """Waits for the last run to end. Returns its output, or raises `ExecutionFailed`."""
        decode = _json.decoder(type)
        request = pb.WaitExecutionRequest(execution_id=self.id, timeout_ms=WAIT_SECONDS * 1000)
        while True:
            response = await self._call("OrbitService/WaitExecution", request, pb.ExecutionState, wait=WAIT_SECONDS)
            if (status := response.summary.status) in ("COMPLETED", "FAILED", "CANCELLED", "TIMED_OUT"):
                break
            await asyncio.sleep(0.1)  # A node that is shutting down responds without waiting.
        state = _json.parse(response.state)
        if status != "COMPLETED":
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
        return decode(state.get("output"), "output")
