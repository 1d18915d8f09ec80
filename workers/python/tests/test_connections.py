"""Tokens, proxies, addresses and limits, for the worker and the client."""

import asyncio
import itertools
import random
from contextlib import asynccontextmanager

import grpc
import pytest
from orbit_nodes.sandbox import ADMIN, WORKER
from orbit_sdk import Client, OrbitError, Worker
from orbit_sdk._gen import worker_pb2 as pb
from support import running, start

COUNTER = itertools.count()


@asynccontextmanager
async def scripted(respond):
    """A gRPC server on which every method is the generator `respond`."""

    class Handler(grpc.GenericRpcHandler):
        def service(self, details):
            return grpc.stream_stream_rpc_method_handler(respond)

    server = grpc.aio.server(handlers=[Handler()])
    port = server.add_insecure_port("127.0.0.1:0")
    await server.start()
    try:
        yield f"127.0.0.1:{port}"
    finally:
        await server.stop(None)


@asynccontextmanager
async def error_page(status):
    """An HTTP/2 proxy that answers every request with its own page."""

    def frame(kind, flags, stream, payload=b""):
        return len(payload).to_bytes(3) + bytes([kind, flags]) + stream + payload

    async def serve(reader, writer):
        # Literal values for the HPACK names :status and content-type.
        headers = b"\x08\x03%d\x0f\x10\x09text/html" % status
        try:
            await reader.readexactly(24)
            writer.write(frame(4, 0, bytes(4)) + frame(4, 1, bytes(4)))
            while head := await reader.readexactly(9):
                await reader.readexactly(int.from_bytes(head[:3]))
                if head[3] == 1:
                    requests.append(status)
                    writer.write(frame(1, 4, head[5:], headers) + frame(0, 1, head[5:], b"<html>No</html>"))
        except EOFError, OSError:
            pass
        finally:
            writer.close()

    requests = []
    server = await asyncio.start_server(serve, "127.0.0.1", 0)
    try:
        yield f"127.0.0.1:{server.sockets[0].getsockname()[1]}", requests
    finally:
        server.close()


@pytest.mark.parametrize("status", [401, 404, 500])
async def test_the_error_page_of_a_proxy_leads_to_the_next_node(shared, status):
    async with error_page(status) as (proxy, requests):
        addresses = itertools.cycle([proxy, shared.address]).__next__
        async with running(addresses, lambda _: "done"), Client([proxy, shared.address]) as client:
            assert await (await start(client)).result() == "done"
    assert len(requests) == 2


async def test_a_redrive_skips_a_dead_node_but_is_not_repeated_after_an_unknown_outcome(sandbox):
    async with error_page(500) as (proxy, requests), Client([sandbox.node().address("grpc"), proxy]) as client:
        with pytest.raises(OrbitError):
            await client.execution("e").redrive()
    assert requests == [500]


async def test_tokens_can_be_rotated_during_a_task_and_a_wait(sandbox):
    def write(side, *suffixes):
        return [
            sandbox.write(f"{side}-{name}", "\n".join(token + suffix for suffix in suffixes))
            for name, token in (("admin", ADMIN), ("worker", WORKER))
        ]

    async def handler(_):
        started.set()
        await reconnected.wait()
        return "done"

    def on_event(event):
        if getattr(event, "reconnects", 0):
            loop.call_soon_threadsafe(reconnected.set)

    loop, started, reconnected = asyncio.get_running_loop(), asyncio.Event(), asyncio.Event()
    admin, worker = write("node", "-old", "-new")
    address = sandbox.dev(auth_admin_token_file=admin, auth_worker_token_file=worker, cluster_shards=1).address("grpc")
    admin, worker = write("caller", "-old")
    async with (
        running(address, handler, token_file=worker, on_event=on_event),
        Client(address, token_file=admin) as client,
    ):
        result = asyncio.create_task((await start(client)).result())
        await started.wait()
        await asyncio.sleep(0)  # The wait begins with the old token.
        write("caller", "-new")
        write("node", "-new")
        assert await result == "done"


@pytest.mark.parametrize(("tokens", "expected"), [(lambda: "a", 1), (lambda: str(next(COUNTER)), 2)])
async def test_a_refused_token_is_retried_once_and_only_if_it_changed(tokens, expected):
    async def refuse(_, context):
        seen.append(dict(context.invocation_metadata())["authorization"])
        await context.abort(grpc.StatusCode.UNAUTHENTICATED, "no", (("orbit-error-code", "UNAUTHENTICATED"),))
        yield

    seen = []
    async with scripted(refuse) as address:
        with pytest.raises(OrbitError, match="UNAUTHENTICATED"):
            async with running(address, print, token=tokens) as serving:
                await asyncio.wait([serving])
        assert len(seen) == len(set(seen)) == expected
        async with Client(address, token=tokens) as client:
            with pytest.raises(OrbitError, match="UNAUTHENTICATED"):
                await client.start("pay")
        assert len(seen) == 2 * expected


def test_a_token_file_may_be_missing_or_empty_only_after_the_start(tmp_path):
    file = tmp_path / "token"
    with pytest.raises(FileNotFoundError):
        Worker(token_file=file)
    file.write_text("first\n")
    transport = Worker(token_file=file)._transport
    for change in (lambda: file.write_text(""), file.unlink):
        change()
        assert transport.metadata() == (("authorization", "Bearer first"),)


async def test_loopback_bypasses_a_proxy_and_other_errors_name_it(sandbox, shared, monkeypatch):
    proxy = sandbox.node().address()
    for name in ("no_grpc_proxy", "no_proxy", "grpc_proxy", "https_proxy"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("http_proxy", f"http://user:secret@{proxy}")
    async with running(shared.address, lambda _: "done"), Client(shared.address, retry_for=0) as client:
        assert await (await start(client)).result() == "done"
    async with Client("orbit.invalid:7401", retry_for=0) as client:
        with pytest.raises(OrbitError, match=f"http_proxy names the proxy {proxy},"):
            await client.start("pay")


def test_workers_start_at_a_random_address_and_try_all_in_turn(monkeypatch):
    generator = random.Random(1)
    monkeypatch.setattr(random, "SystemRandom", lambda: generator)
    transports = [Worker("a:1,b:1,c:1")._transport for _ in range(20)]
    orders = {"".join(transport.next_address()[0] for _ in range(4)) for transport in transports}
    assert orders == {"abca", "bcab", "cabc"}


async def test_the_limits_of_the_welcome_override_the_headers():
    async def work(messages, context):
        if not (first := await anext(messages)) or not pb.WorkerMessage.FromString(first).hello.contracts:
            yield b""  # The response to Unregister.
            return
        await context.send_initial_metadata((("orbit-max-payload-bytes", "9000"),))
        welcome = pb.RegisterResponse(accepted=True, max_payload_bytes=10)
        task = pb.Task(token="t", task_name="echo", contract_version="1.0.0")
        yield pb.NodeMessage(welcome=welcome, tasks=[task]).SerializeToString()
        async for message in messages:
            for result in pb.WorkerMessage.FromString(message).results:
                results.put_nowait(result)

    results = asyncio.Queue()
    async with scripted(work) as address, running(address, lambda _: "x" * 10, grace=0):
        assert (await results.get()).fail.error_code == "OUTPUT_TOO_LARGE"
