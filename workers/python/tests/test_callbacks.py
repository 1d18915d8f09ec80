"""Keyed signals, deferred completion and the stream."""

import asyncio
import queue
from contextlib import asynccontextmanager
from datetime import timedelta

import grpc
import pytest
from orbit_sdk import Client, DeferredResult, ExecutionFailed, Failure, OrbitError, SyncClient, _stream, api, testing
from orbit_sdk._completion_tokens import CompletionTokens
from orbit_sdk._gen import worker_pb2
from orbit_sdk._transport import Transport
from support import failure, running, start

KEYED = """
name: keyed
version: 1.0.0
signals: {paid: {}}
steps: [{id: paid, await: {signal: paid, key: "${input.key}"}}]
result: "${steps.paid.output}"
"""
SILENCE = object()


def test_an_early_keyed_signal_is_kept_and_deduplicated(shared):
    with SyncClient(shared.address) as client:
        client.deploy(KEYED)
        with pytest.raises(OrbitError, match="INVALID_REQUEST"):
            client.signal_by_key("keyed", "paid", key=7, ttl=timedelta(days=91))
        sent = [client.signal_by_key("keyed", "paid", 500, key=7, dedup_id="d", ttl=600) for _ in range(2)]
        assert [(signal.state, signal.duplicate) for signal in sent] == [("kept", False), ("kept", True)]
        execution = client.start("keyed", {"key": 7})
        assert execution.result() == 500
        assert [update.event for update in execution.stream(start=2)] == [*execution.history(start=2), None]


@pytest.mark.parametrize("blocking", [False, True])
async def test_deferred_tasks_free_their_slot_and_end_by_token(shared, blocking):
    tokens = queue.Queue()

    def plain(_, ctx):
        tokens.put(ctx.completion_token_sync())
        return ctx.defer()

    async def coroutine(_, ctx):
        tokens.put(await ctx.completion_token())
        return ctx.defer()

    async with Client(shared.address) as client:
        async with running(shared.address, plain if blocking else coroutine, slots=1):
            paid, first = await start(client), await asyncio.to_thread(tokens.get, timeout=60)
            refused, second = await start(client), await asyncio.to_thread(tokens.get, timeout=60)
        assert await client.complete_deferred(first, 5) == DeferredResult(True, None)
        assert await client.complete_deferred(first, 6) == DeferredResult(False, "already used")
        assert await paid.result() == 5
        assert (await client.fail_deferred(second, Failure("REFUSED", "no", retryable=False, details=1))).accepted
        with pytest.raises(ExecutionFailed, match="REFUSED") as raised:
            await refused.result()
        assert raised.value.details == 1
        with pytest.raises(OrbitError, match="NOT_FOUND"):
            await client.complete_deferred("wrong")


async def test_deferring_needs_a_token_and_a_normal_return():
    async def handler(code, ctx):
        await ctx.completion_token()
        ctx.defer()
        if code:
            raise Failure(code)
        return object()

    assert await testing.run(handler, completion_token="t") == testing.Deferred("t")
    assert (await failure(handler, "LATE")).code == "LATE"
    refusal = await failure(lambda _, ctx: ctx.defer())
    assert (refusal.code, refusal.retryable) == ("NO_COMPLETION_TOKEN", False)


async def test_a_stream_shows_heartbeats_and_the_whole_history(shared):
    seen = asyncio.Event()

    async def handler(_, ctx):
        ctx.heartbeat(50)
        await seen.wait()

    async with Client(shared.address) as client, running(shared.address, handler):
        execution, events = await start(client), []
        async for update in execution.stream():
            if update.kind == "event":
                events.append(update.event)
            elif update.details == 50:
                seen.set()
        assert (update.kind, update.status) == ("end", "COMPLETED")
        assert events == [event async for event in execution.history()]


class Node(grpc.GenericRpcHandler):
    """Answers each request with the next list of messages. A string is an error code."""

    def __init__(self, *scripts):
        self.scripts, self.requests, self.cancelled = list(scripts), [], asyncio.Event()

    def service(self, _):
        async def respond(request, context):
            self.requests.append(request)
            context.add_done_callback(lambda _: self.cancelled.set())
            for item in self.scripts.pop(0):
                if isinstance(item, str):
                    await context.abort(grpc.StatusCode.UNKNOWN, "scripted", (("orbit-error-code", item),))
                if item is SILENCE:
                    await asyncio.Future()
                yield item.SerializeToString()

        return grpc.unary_stream_rpc_method_handler(respond)

    @asynccontextmanager
    async def serving(self):
        server = grpc.aio.server(handlers=[self])
        port = server.add_insecure_port("127.0.0.1:0")
        await server.start()
        try:
            yield f"127.0.0.1:{port}"
        finally:
            await server.stop(None)


def message(kind, run, seq):
    return api.ExecutionUpdate(kind=kind, run=run, seq=seq)


async def read_async(address):
    async with Client(address) as client:
        return [update async for update in client.execution("e").stream()]


async def read_blocking(address):
    with SyncClient(address) as client:
        return await asyncio.to_thread(list, client.execution("e").stream())


@pytest.mark.parametrize("read", [read_async, read_blocking])
async def test_a_stream_resumes_after_its_last_message(read, monkeypatch):
    monkeypatch.setattr(_stream, "SILENCE_SECONDS", 0.05)
    node = Node(
        [],
        [message("keepalive", 2, 0), "NO_LEADER"],
        [message("event", 2, 1), SILENCE],
        [message("future", 3, 0)],
        [message("end", 3, 0)],
    )
    async with node.serving() as address:
        assert [update.kind for update in await read(address)] == ["event", "end"]
    requests = map(api.StreamExecutionRequest.FromString, node.requests)
    assert [(request.run, getattr(request, "from")) for request in requests] == [(0, 1), (0, 1), (2, 1), (2, 2), (3, 1)]


@pytest.mark.parametrize(
    ("script", "text"), [(["METHOD_NOT_ALLOWED"], "too old"), ([message("event", 1, 1), "FORBIDDEN"], "FORBIDDEN")]
)
async def test_a_permanent_error_ends_a_stream(script, text):
    async with Node(script).serving() as address:
        with pytest.raises(OrbitError, match=text):
            await read_async(address)


async def test_leaving_the_loop_cancels_a_stream():
    node = Node(*[[message("event", 1, 1), SILENCE]] * 2)
    async with node.serving() as address, Client(address) as client:
        async for _ in client.execution("e").stream():
            break
        await node.cancelled.wait()
        node.cancelled.clear()
        with SyncClient(address) as blocking:
            await asyncio.to_thread(lambda: next(blocking.execution("e").stream()))
            await node.cancelled.wait()


async def test_keyed_signals_and_token_requests_are_retried():
    token = worker_pb2.CreateCompletionTokenResponse(completion_token="c")
    node = Node(["OUTCOME_UNKNOWN"], [api.SignalByKeyResponse()], ["NO_LEADER"], [token])
    async with node.serving() as address, Client(address) as client:
        await client.signal_by_key("keyed", "paid", key="k")
        first, second = (api.SignalByKeyRequest.FromString(request).dedup_id for request in node.requests)
        assert first == second != ""
        tokens = CompletionTokens(Transport(address, None, None, None))
        assert await asyncio.wrap_future(tokens.request("t")) == "c"
        tokens.close()
