"""A start that waits for the result."""

import asyncio

import pytest
from orbit_sdk import ExecutionFailed, Interceptor, OrbitError, SyncClient
from orbit_sdk._gen import orbit_pb2 as pb
from test_client import Script

DONE = pb.ExecutionState(summary={"status": "COMPLETED"}, state=b'{"output": 20}')
RUNNING = pb.ExecutionState(summary={"status": "RUNNING"}, state=b"{}")


def started(state=None):
    return pb.StartExecutionResponse(state=state)


def methods(script):
    return [method.rpartition("/")[2].removesuffix("Execution") for method, _ in script.requests]


def starts(script):
    return [pb.StartExecutionRequest.FromString(data) for method, data in script.requests if "Start" in method]


@pytest.mark.parametrize(
    ("responses", "expected"),
    [
        ([started(DONE)], ["Start"]),
        ([started(), DONE], ["Start", "Wait"]),
        ([started(RUNNING), DONE], ["Start", "Wait"]),
        (["OUTCOME_UNKNOWN", started(DONE)], ["Start", "Start"]),
    ],
)
async def test_only_an_absent_or_unfinished_state_needs_a_wait(responses, expected):
    script = Script(*responses)
    async with script.client() as client:
        assert await client.start_and_wait("nap", {"n": 5}, int, priority=1) == 20
    first, last = starts(script)[0], starts(script)[-1]
    assert methods(script) == expected
    assert first == last and first.execution_id and first.wait_ms and first.priority == 1


async def test_a_failure_needs_one_request():
    state = pb.ExecutionState(summary={"status": "FAILED"}, state=b'{"error": {"code": "NO", "message": "no"}}')
    async with Script(started(state)).client() as client:
        with pytest.raises(ExecutionFailed, match="NO"):
            await client.start_and_wait("nap")


async def test_a_caller_who_may_not_read_starts_the_execution():
    class Rename(Interceptor):
        async def intercept_call(self, call, proceed):
            call.request.execution_id += "!"
            return await proceed(call)

    script = Script("FORBIDDEN", started(), "FORBIDDEN")
    async with script.client(interceptors=[Rename()]) as client:
        with pytest.raises(OrbitError, match="FORBIDDEN: scripted; execution e! has started"):
            await client.start_and_wait("nap", id="e")
    assert methods(script) == ["Start", "Start", "Wait"]
    assert [(start.execution_id, start.HasField("wait_ms")) for start in starts(script)] == [
        ("e!", True),
        ("e!", False),
    ]


def test_the_timeout_covers_the_start_and_a_misspelt_option_is_refused():
    class Hang(Interceptor):
        async def intercept_call(self, call, proceed):
            await asyncio.Event().wait()

    with SyncClient(interceptors=[Hang()]) as client:
        with pytest.raises(TimeoutError):
            client.start_and_wait("nap", timeout=0.05)
        with pytest.raises(TypeError, match="execution_id"):
            client.start_and_wait("nap", execution_id="e")


async def test_only_the_repeat_of_a_wait_that_may_have_arrived_states_its_age():
    script = Script("NO_LEADER", "OUTCOME_UNKNOWN", "NOT_FOUND", "OUTCOME_UNKNOWN", started())
    async with script.client() as client:
        with pytest.raises(OrbitError, match=r"NOT_FOUND: scripted$"):
            await client.start_and_wait("nap")
        await client.start("nap")
    assert ["orbit-retry-age-ms" in metadata for metadata in script.metadata] == [False, False, True, False, False]
    assert int(script.metadata[2]["orbit-retry-age-ms"]) > 0


async def test_an_unknown_outcome_names_the_generated_id():
    script = Script("OUTCOME_UNKNOWN")
    async with script.client(retry_for=0) as client:
        with pytest.raises(OrbitError, match="OUTCOME_UNKNOWN") as raised:
            await client.start_and_wait("nap")
    assert raised.value.message == f"scripted; execution {starts(script)[0].execution_id} may have started"


async def test_the_warning_is_logged_for_a_chosen_id(caplog):
    response = pb.StartExecutionResponse(state=DONE, warning="restored")
    async with Script(response, response, response).client() as client:
        await client.start("nap")
        await client.start("nap", id="a")
        await client.start_and_wait("nap", id="b")
    assert caplog.messages == ["restored"] * 2
