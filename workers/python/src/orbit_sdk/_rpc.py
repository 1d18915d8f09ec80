"""Sends a client's requests, with interceptors, credentials, retries and failover."""

import asyncio
import math
import re
import threading
import time
from collections.abc import Awaitable, Callable, Sequence
from concurrent.futures import Future
from contextlib import suppress
from functools import partial
from typing import Any, NamedTuple

import grpc
from google.protobuf.message import Message

from ._errors import TRANSIENT_CODES, OrbitError
from ._interceptor import Call, Interceptor
from ._transport import Backoff, Metadata, Transport, node_code, orbit_error

ATTEMPT_SECONDS = 15
RETRIED_CODES = TRANSIENT_CODES | {"UNAVAILABLE", "DEADLINE_EXCEEDED", "CANCELLED", "INTERNAL", "STORAGE_ERROR"}
# Codes with which a node refuses a request before it has any effect.
REFUSED_CODES = frozenset({"NO_LEADER", "OVERLOADED"})
# Only gRPC's message tells that a request was never sent. Any other wording counts as an unknown outcome.
NOT_SENT = re.compile("failed to connect to all addresses|DNS resolution failed|errors resolving")


class NoResponse(grpc.aio.AioRpcError):
    """A stream that ended or fell silent. It counts as a network failure."""

    def __init__(self, message: str) -> None:
        super().__init__(grpc.StatusCode.UNAVAILABLE, grpc.aio.Metadata(), grpc.aio.Metadata(), message, None)


class Channel:
    """A connection to one node, and the number of its open requests."""

    def __init__(self, transport: Transport, address: str) -> None:
        self.address, self.requests = address, 0
        self._channel: Any = self._open(transport)

    def _open(self, transport: Transport) -> Any:
        return transport.open_async(self.address)

    async def send[M: Message](self, call: Call, response: type[M], timeout: float | None, metadata: Metadata) -> M:
        method = self._channel.unary_unary(f"/{call.method}", type(call.request).SerializeToString, response.FromString)
        result: M = await self._invoke(method, call.request, timeout=timeout, metadata=metadata)
        return result

    async def _invoke(self, method: Any, request: Message, **options: Any) -> Any:
        return await method(request, **options)

    def stream[M: Message](self, call: Call, response: type[M], metadata: Metadata) -> Any:
        serialize = type(call.request).SerializeToString
        method = self._channel.unary_stream(f"/{call.method}", serialize, response.FromString)
        return method(call.request, metadata=metadata)

    async def read(self, stream: Any) -> object:
        """The next message of a stream, or `grpc.aio.EOF`."""
        return await stream.read()

    async def close(self) -> None:
        await self._channel.close(None)


class ThreadedChannel(Channel):
    """A channel on gRPC's blocking API. Its asyncio API logs errors when several event loops use it at once."""

    def _open(self, transport: Transport) -> Any:
        return transport.open(self.address)

    async def _invoke(self, method: Any, request: Message, **options: Any) -> Any:
        loop, done = asyncio.get_running_loop(), asyncio.Event()

        def wake(_: object) -> None:
            with suppress(RuntimeError):  # The loop is closed.
                loop.call_soon_threadsafe(done.set)

        future = method.future(request, **options)
        future.add_done_callback(wake)
        try:
            await done.wait()
            return future.result()
        finally:
            future.cancel()

    async def read(self, stream: Any) -> object:
        future: Future[object] = Future()
        future.set_running_or_notify_cancel()

        def work() -> None:
            try:
                future.set_result(next(stream, grpc.aio.EOF))
            except grpc.RpcError as error:
                future.set_exception(error)

        # A few idle streams would fill a thread pool. Cancelling the stream ends the thread.
        threading.Thread(target=work, name="orbit-stream", daemon=True).start()
        return await asyncio.wrap_future(future)

    async def close(self) -> None:
        self._channel.close()


# One attempt of a request.
Send = Callable[[Channel, Call, Any, float | None, Metadata], Awaitable[Any]]


class _Policy(NamedTuple):
    timeout: float | None
    idempotent: bool
    with_age: bool
    retry_for: float


class Rpc:
    def __init__(
        self, transport: Transport, retry_for: float, interceptors: Sequence[Interceptor], package: str = "orbit.api.v1"
    ) -> None:
        self._transport, self._retry_for, self._interceptors = transport, retry_for, tuple(interceptors)
        self._package = package
        self.channel_type = Channel
        self._current: Channel | None = None
        self._channels: set[Channel] = set()
        self._closed = False

    async def close(self) -> None:
        self._closed = True
        for channel in list(self._channels):
            await channel.close()

    async def call[M: Message](
        self,
        method: str,
        request: Message,
        response: type[M],
        *,
        timeout: float | None = ATTEMPT_SECONDS,
        metadata: dict[str, str] | None = None,
        idempotent: bool = True,
        with_age: bool = False,
        retry_for: float | None = None,
        send: Send = Channel.send,
    ) -> M:
        """`timeout` limits each attempt. A request that is not idempotent is retried only if it had no effect.

        `with_age` makes a repeat state its age, so that the node does not start an expired execution again.
        `retry_for` replaces the client's setting.
        """
        policy = _Policy(timeout, idempotent, with_age, self._retry_for if retry_for is None else retry_for)
        proceed: Callable[[Call], Awaitable[M]] = partial(self._retry, send, response, policy)
        for interceptor in reversed(self._interceptors):
            proceed = partial(_intercept, interceptor, proceed)
        return await proceed(Call(f"{self._package}.{method}", request, metadata or {}))

    async def _retry[M: Message](self, send: Send, response: type[M], policy: _Policy, call: Call) -> M:
        timeout, idempotent, with_age, retry_for = policy
        backoff, deadline, token_retried = Backoff(), math.inf, False
        first_sent: float | None = None  # The first attempt that may have reached a node.
        while True:
            sent = time.monotonic()
            age = () if first_sent is None else (("orbit-retry-age-ms", str(round((sent - first_sent) * 1000))),)
            token, channel = self._transport.metadata(), self._acquire()
            try:
                result: M = await send(channel, call, response, timeout, (*token, *age, *call.metadata.items()))
                return result
            except grpc.RpcError as cause:
                error, code = orbit_error(cause, channel.address), node_code(cause)
                if code == "UNAUTHENTICATED" and not token_retried and self._transport.metadata() != token:
                    token_retried = True
                    continue
                # A response without a code comes from the network or a proxy.
                if code is not None and code not in RETRIED_CODES:
                    raise error from None
                if channel is self._current and code != "OVERLOADED":
                    self._current = None
                if with_age and first_sent is None and not _had_no_effect(error, code):
                    first_sent = sent
                if not idempotent and not _had_no_effect(error, code):
                    raise error from None
            finally:
                await self.release(channel)
            deadline = min(deadline, time.monotonic() + retry_for)
            if (left := deadline - time.monotonic()) <= 0:
                raise error
            await asyncio.sleep(min(left, backoff.next_delay() + (1 if code == "OVERLOADED" else 0)))

    def _acquire(self) -> Channel:
        if self._closed:
            raise RuntimeError("the client is closed")
        if self._current is None:
            self._current = self.channel_type(self._transport, self._transport.next_address())
            self._channels.add(self._current)
        self._current.requests += 1
        return self._current

    async def release(self, channel: Channel) -> None:
        """Closes a replaced channel after its last request."""
        channel.requests -= 1
        if channel is not self._current and not channel.requests:
            self._channels.remove(channel)
            await channel.close()


async def _intercept(interceptor: Interceptor, proceed: Callable[[Call], Awaitable[Any]], call: Call) -> Any:
    return await interceptor.intercept_call(call, proceed)


def _had_no_effect(error: OrbitError, code: str | None) -> bool:
    return code in REFUSED_CODES or (
        code is None and error.code == "UNAVAILABLE" and bool(NOT_SENT.match(error.message))
    )
