"""Sends a signal and waits for its reply."""

import asyncio
from dataclasses import KW_ONLY, dataclass
from typing import Any, TypedDict

from ._errors import OrbitError
from ._gen import orbit_pb2 as pb
from ._rpc import ATTEMPT_SECONDS, Rpc

POLL_SECONDS = 20


@dataclass(frozen=True)
class SignalStart:
    """The execution that a signal starts, if its id does not exist."""

    workflow: str
    input: Any = None
    _: KW_ONLY
    version: str | None = None
    priority: int | None = None
    fairness_key: str | None = None


class ReplyOptions(TypedDict, total=False):
    start: SignalStart | None
    dedup_id: str | None
    timeout: float | None


class SignalUnanswered(Exception):
    """The work that could reply to a signal has ended. `error_code` is that of its failure, if it failed."""

    def __init__(self, reason: str, *, error_code: str | None = None) -> None:
        super().__init__(reason)
        self.error_code = error_code


class ReplyTimeout(TimeoutError):
    """No reply came in time. The signal may still take effect, so repeat the call only with this `dedup_id`."""

    def __init__(self, dedup_id: str) -> None:
        super().__init__(dedup_id)
        self.dedup_id = dedup_id

    def __str__(self) -> str:
        return f"the signal has no reply yet; repeat the call with dedup_id={self.dedup_id!r}"


async def send_and_wait(rpc: Rpc, signal: pb.SignalExecutionRequest, timeout: float | None) -> bytes:
    id, dedup_id = signal.execution_id, signal.dedup_id  # An interceptor may change the request.
    try:
        async with asyncio.timeout(timeout):
            sent = await rpc.call("OrbitService/SignalExecution", signal, pb.SignalExecutionResponse)
            return await _wait(rpc, id, dedup_id, sent.run, sent.seq)
    except TimeoutError:
        raise ReplyTimeout(dedup_id) from None


async def _wait(rpc: Rpc, id: str, dedup_id: str, run: int, seq: int) -> bytes:
    timeout = POLL_SECONDS + ATTEMPT_SECONDS
    while True:
        request = pb.WaitReplyRequest(execution_id=id, run=run, seq=seq, dedup_id=dedup_id, wait_ms=POLL_SECONDS * 1000)
        try:
            response = await rpc.call("OrbitService/WaitReply", request, pb.WaitReplyResponse, timeout=timeout)
        except OrbitError as error:
            raise OrbitError(error.code, f"{error.message}; the signal was sent with the dedup id {dedup_id}") from None
        if response.status == "replied":
            return response.reply
        if response.status == "unanswered":
            reason = ": ".join(filter(None, [response.reason, response.error_message]))
            raise SignalUnanswered(reason, error_code=response.error_code or None)
        run, seq = response.run, response.seq
        await asyncio.sleep(0.1)  # A node that is shutting down responds without waiting.
