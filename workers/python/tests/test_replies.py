"""Replies to a client's signals, and redrives with a correction."""

import asyncio
import uuid
from pathlib import Path

import pytest
from orbit_sdk import (
    Client,
    ExecutionFailed,
    Interceptor,
    OrbitError,
    ReplyTimeout,
    Signal,
    SignalStart,
    SignalUnanswered,
    SyncClient,
    api,
)
from support import running, start

SOURCE = (Path(__file__).parents[2] / "testdata/replies.yaml").read_text()
DIVIDE = SignalStart("divide", {"n": 100})


@pytest.fixture
def client(shared):
    with SyncClient(shared.address) as client:
        client.deploy(SOURCE)
        yield client


def test_the_dedup_id_of_a_timeout_gets_the_reply(client):
    execution = client.execution(uuid.uuid4().hex)
    with pytest.raises(ReplyTimeout) as raised:
        execution.signal_and_wait("by", 5, start=DIVIDE, timeout=0.2)
    client.signal_with_start("divide", DIVIDE.input, id=execution.id, signal="open")
    assert execution.signal_and_wait("by", 5, dedup_id=raised.value.dedup_id) == 20
    with pytest.raises(ValueError, match="reply"):
        execution.signal_and_wait(Signal("by", int, reply=str), 5, dedup_id=raised.value.dedup_id)


def test_a_failure_leaves_the_signal_unanswered(client):
    execution = client.start("divide", DIVIDE.input)
    execution.signal("open")
    with pytest.raises(SignalUnanswered, match="before it replied") as raised:
        execution.signal_and_wait("by", 0)
    assert raised.value.error_code == "EXPRESSION_ERROR"


async def test_the_wait_outlasts_its_node_without_resending(node, address):
    requests, polled_twice = [], asyncio.Event()

    class ShortFirstPoll(Interceptor):
        async def intercept_call(self, call, proceed):
            requests.append(call.request)
            if len(requests) == 2:
                call.request.wait_ms = 1
            elif len(requests) == 3:
                polled_twice.set()
            return await proceed(call)

    async with (
        Client(address, retry_for=100) as other,
        Client(address, retry_for=100, interceptors=[ShortFirstPoll()]) as client,
    ):
        await other.deploy(SOURCE)
        reply = asyncio.create_task(client.execution("e").signal_and_wait("by", 4, start=DIVIDE))
        await polled_twice.wait()
        node.kill().start("dev", cluster_shards=1)
        await other.execution("e").signal("open")
        assert await reply == 25
    assert {(type(wait), wait.dedup_id) for wait in requests[1:]} == {(api.WaitReplyRequest, requests[0].dedup_id)}


def test_a_refused_wait_says_that_the_signal_was_sent(client, shared):
    class UnknownRun(Interceptor):
        async def intercept_call(self, call, proceed):
            response = await proceed(call)
            response.run += 1
            return response

    with (
        SyncClient(shared.address, interceptors=[UnknownRun()]) as sender,
        pytest.raises(OrbitError, match="NOT_FOUND.*was sent with the dedup id d-1"),
    ):
        sender.execution(uuid.uuid4().hex).signal_and_wait("by", 4, start=DIVIDE, dedup_id="d-1")


def test_a_redrive_corrects_the_input(client):
    execution = client.start("invert", {"n": 0})
    with pytest.raises(ExecutionFailed):
        execution.result()
    execution.redrive(input={"n": 4}, change_compensations=True)
    assert execution.result() == 25


async def test_a_redrive_ends_an_attempt(shared):
    started = asyncio.Event()

    async def hang(_):
        started.set()
        await asyncio.Event().wait()

    async with running(shared.address, hang), Client(shared.address) as client:
        execution = await start(client)
        await started.wait()
        await execution.redrive("echo", action="resolve", output=7, end_attempt=True)
        assert await execution.result() == 7
