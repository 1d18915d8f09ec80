"""Requests completion tokens for a worker's handlers."""

from concurrent.futures import Future

from ._gen import worker_pb2 as pb
from ._rpc import Rpc, ThreadedChannel
from ._sync_client import LoopThread
from ._transport import Transport

RETRY_SECONDS = 30


class CompletionTokens:
    """Its connection and event loop start on first use. A handler that blocks its own loop cannot stall them."""

    def __init__(self, transport: Transport) -> None:
        self._rpc = Rpc(transport, RETRY_SECONDS, (), package="orbit.worker.v1")
        self._rpc.channel_type = ThreadedChannel
        self._loop = LoopThread(self._rpc.close)

    def request(self, task_token: str) -> Future[str]:
        async def create() -> str:
            method, request = "WorkerService/CreateCompletionToken", pb.CreateCompletionTokenRequest(token=task_token)
            return (await self._rpc.call(method, request, pb.CreateCompletionTokenResponse)).completion_token

        return self._loop.submit(create)

    def close(self) -> None:
        self._loop.close()
