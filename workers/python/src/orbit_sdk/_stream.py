"""Follows an execution, and resumes after a broken connection."""

import asyncio
from collections.abc import AsyncGenerator
from copy import copy
from dataclasses import dataclass
from typing import Any

import grpc

from . import _json
from ._gen import orbit_pb2 as pb
from ._interceptor import Call
from ._rpc import RETRIED_CODES, Channel, NoResponse, Rpc
from ._transport import Backoff, Metadata, node_code, orbit_error

# Three missed keepalives. A proxy can answer HTTP/2 pings although the node behind it is gone.
SILENCE_SECONDS = 45


@dataclass(frozen=True)
class Update:
    """An item of `Execution.stream`. The fields of other kinds are None."""

    kind: str
    """`event`, `heartbeat` or `end`."""
    run: int
    seq: int
    """The sequence number of this event, or else of the last one."""
    event: Any
    """For `event`: a dict, as in `Execution.history`."""
    unit: str | None
    """For `heartbeat`: the key of the running task."""
    details: Any
    """For `heartbeat`: its latest details. They can repeat after a reconnect."""
    status: str | None
    """For `end`: the final status of the execution."""


class Reader:
    """At most one open stream."""

    def __init__(self, rpc: Rpc) -> None:
        self._rpc = rpc
        self._open: tuple[Channel, Any] | None = None

    async def open(self, channel: Channel, call: Call, response: Any, timeout: float | None, metadata: Metadata) -> Any:
        """Returns the first message, so that a node that cannot serve the stream causes a failover."""
        await self.close()
        self._open = channel, channel.stream(call, response, metadata)
        channel.requests += 1
        return await self._read(timeout)

    async def next(self) -> pb.ExecutionUpdate | None:
        """Returns None if the stream must be resumed."""
        try:
            return await self._read(SILENCE_SECONDS)
        except grpc.RpcError as error:
            # The next request reads the token again, which may have been rotated.
            if node_code(error) in {None, "UNAUTHENTICATED", *RETRIED_CODES}:
                return None
            raise orbit_error(error, "") from None

    async def close(self) -> None:
        if self._open:
            (channel, stream), self._open = self._open, None
            stream.cancel()
            await self._rpc.release(channel)

    async def _read(self, timeout: float | None) -> pb.ExecutionUpdate:
        if self._open:
            channel, stream = self._open
            try:
                async with asyncio.timeout(timeout):
                    message = await channel.read(stream)
            except TimeoutError:
                raise NoResponse("the node sent nothing") from None
            if isinstance(message, pb.ExecutionUpdate):
                return message
        raise NoResponse("the node closed the stream")


async def follow(rpc: Rpc, request: pb.StreamExecutionRequest) -> AsyncGenerator[Update]:
    reader, backoff = Reader(rpc), Backoff()
    while True:
        try:
            message: pb.ExecutionUpdate | None = await rpc.call(
                "OrbitService/StreamExecution", copy(request), pb.ExecutionUpdate, send=reader.open
            )
            while message is not None:
                if message.kind in ("event", "heartbeat", "end"):
                    yield _update(message)
                if message.kind == "end":
                    return
                request.run = message.run
                setattr(request, "from", message.seq + 1)
                if (message := await reader.next()) is not None:
                    backoff = Backoff()
        finally:
            await reader.close()
        await asyncio.sleep(backoff.next_delay())


def _update(message: pb.ExecutionUpdate) -> Update:
    event, details = _json.parse(message.event), _json.parse(message.details)
    return Update(message.kind, message.run, message.seq, event, message.unit or None, details, message.status or None)
