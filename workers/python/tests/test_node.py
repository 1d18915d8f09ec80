"""The worker and the client against a real node."""

import asyncio
import hashlib
import json
import logging
import threading
from contextlib import asynccontextmanager, suppress

import pytest
from orbit_nodes.sandbox import ADMIN, ECHO, WORKER, orbit, until
from orbit_sdk import Client, ExecutionFailed, Failure, OrbitError, Tls, Worker, events

APPROVAL = """
name: approval
version: 1.0.0
signals: {approve: {}}
queries: {answer: steps.wait.output}
steps: [{id: wait, await: {signal: approve}}, {id: rest, after: [wait], sleep: 1h}]
"""


@asynccontextmanager
async def serving(address, handler, grace=30, **options):
    worker = Worker(address, **options)
    worker.task("echo")(handler)
    task = asyncio.create_task(worker.serve(grace))
    try:
        yield task
    finally:
        task.cancel()
        with suppress(asyncio.CancelledError):
            await task


async def execute(address, value=None, traceparent=None, **options):
    async with Client(address, retry_for=120, **options) as client:
        await client.deploy(json.dumps(ECHO))
        return await (await client.start("echo", value, traceparent=traceparent)).result()


async def test_signal_query_and_cancel_skip_a_dead_node(sandbox, address):
    async with Client([sandbox.node().address("grpc"), address]) as client:
        await client.deploy(APPROVAL)
        execution = await client.start("approval")
        assert await execution.query("answer", dict) is None
        await execution.signal("approve", {"cents": 5})
        assert await execution.query("answer", dict[str, int], wait=60) == {"cents": 5}
        await execution.cancel("ordered twice")
        with pytest.raises(ExecutionFailed) as raised:
            await execution.result()
        assert raised.value.status == (await execution.state())["status"] == "CANCELLED"


async def test_trace_context_reaches_the_handler_and_a_broken_hook_is_harmless(address):
    def hook(event):
        seen.append(event)
        raise RuntimeError("broken hook")

    async def handler(_, ctx):
        return ctx.traceparent

    seen, traceparent = [], f"00-{'a' * 32}-{'b' * 16}-01"
    async with serving(address, handler, slots=1, on_event=hook):
        assert await execute(address, traceparent=traceparent) == traceparent
    assert events.Connected(address, 0) in seen and events.TaskStarted("echo", 0) in seen
    assert any(isinstance(event, events.TaskFinished) and event.error_code is None for event in seen)


async def test_a_reserved_code_and_a_long_message_still_fail_the_task(address):
    def handler(_):
        raise Failure("TIMEOUT", "€" * 20_000, retryable=False)

    async with serving(address, handler):
        with pytest.raises(ExecutionFailed) as raised:
            await execute(address)
    assert (raised.value.code, raised.value.details["error_code"]) == ("TASK_FAILED", "TIMEOUT")


async def test_a_node_restart_loses_nothing_and_logs_no_warning(node, address, caplog):
    started, release = threading.Event(), threading.Event()
    async with serving(address, lambda _: started.set() or release.wait(120)):
        result = asyncio.create_task(execute(address))
        assert await asyncio.to_thread(started.wait, 60)
        caplog.clear()
        node.process.kill()
        node.process.wait()
        release.set()
        node.start("dev", cluster_shards=1)
        assert await result is True
    assert not [record for record in caplog.records if record.levelno > logging.INFO]


async def test_a_task_that_outlasts_the_grace_period_keeps_its_attempt(address):
    started = threading.Event()
    async with serving(address, lambda _, ctx: started.set() or ctx.sleep(600), grace=0):
        result = asyncio.create_task(execute(address))
        assert await asyncio.to_thread(started.wait, 60)
    async with serving(address, lambda _, ctx: [ctx.attempt, ctx.redelivery]):
        assert await result == [1, True]


async def test_one_warning_names_a_handler_that_blocks_the_loop(address, caplog):
    async def handler(_):
        until("the warning", lambda: "blocks the event loop" in caplog.text)

    async with serving(address, handler):
        await execute(address)
    assert caplog.text.count("the handler of echo blocks") == 1


async def test_a_foreign_session_file_is_left_alone(sandbox, address):
    file = sandbox.write("notes.txt", "not a session")
    with pytest.raises(ValueError, match="does not hold a session id"):
        async with serving(address, lambda _: None, session_file=file) as task:
            await task
    assert file.read_text() == "not a session"


async def test_tls_with_a_token_or_a_client_certificate(sandbox):
    files = sandbox.directory / "tls"
    assert orbit("tls", "dev", files, client="shop").returncode == 0
    address = sandbox.dev(
        tls_cert=files / "node.pem",
        tls_key=files / "node-key.pem",
        tls_ca=files / "ca.pem",
        auth_client_ca=files / "ca.pem",
        auth_admin_token_file=sandbox.write("admin", ADMIN),
        auth_worker_token_file=sandbox.write("worker", WORKER),
        auth_callers_file=sandbox.write("callers", '[[worker]]\nid = "shop"\nclient_cert = "shop"\ntasks = ["echo"]'),
    ).address("grpc")
    tls, mutual = Tls(files / "ca.pem"), Tls(files / "ca.pem", files / "shop.pem", files / "shop-key.pem")
    for credentials in ({"tls": tls, "token": lambda: WORKER}, {"tls": mutual}):
        async with serving(address, lambda value: value, id="shop", **credentials):
            assert await execute(address, {"n": 1}, tls=tls, token=ADMIN) == {"n": 1}
    with pytest.raises(OrbitError, match="UNAUTHENTICATED"):
        async with serving(address, lambda value: value, tls=tls, token="wrong") as task:
            await task
    async with Client(address, tls=Tls(), token=ADMIN, retry_for=0) as untrusting:
        with pytest.raises(OrbitError, match="UNAVAILABLE"):
            await untrusting.start("echo")


async def test_a_hidden_output_is_an_error_and_not_a_result(sandbox):
    token = "the-token-of-support"
    callers = f"""[[client]]
id = "support"
token_sha256 = "{hashlib.sha256(token.encode()).hexdigest()}"
workflows = ["*"]
actions = ["start", "read"]
payloads = false
"""
    address = sandbox.dev(auth_admin_token=ADMIN, auth_callers_file=sandbox.write("callers", callers)).address("grpc")
    async with Client(address, token=ADMIN) as admin, Client(address, token=token) as support:
        await admin.deploy("{name: w, version: 1.0.0, steps: [{id: a, compute: '1'}], result: {redacted: true}}")
        assert await (await admin.start("w")).result() == {"redacted": True}
        with pytest.raises(OrbitError, match=r"FORBIDDEN: .* may not see payloads"):
            await (await support.start("w")).result()


async def test_a_refused_large_input_names_the_option_blobs(address):
    with pytest.raises(OrbitError, match=r"PAYLOAD_TOO_LARGE: .* the option blobs"):
        await execute(address, {"text": "x" * 2_500_000})
