"""The client's operations against a real node. `SyncClient` runs the methods of `Client`, so this covers both."""

from concurrent.futures import CancelledError, ThreadPoolExecutor
from datetime import UTC, datetime, timedelta
from threading import Event

import pytest
from orbit_nodes.sandbox import until
from orbit_sdk import Client, Count, ExecutionFailed, Failure, Interceptor, OrbitError, SyncClient, Worker, api
from support import workflow

APPROVAL = """
name: approval
version: 1.0.0
attributes: {large: {type: boolean, value: "input.cents > 100"}}
signals: {approve: {}}
queries: {answer: steps.wait.output}
steps: [{id: wait, await: {signal: approve}}]
result: "${steps.wait.output}"
"""


@pytest.fixture
def client(dev):
    with SyncClient(dev.address) as client:
        client.deploy(APPROVAL)
        yield client


@pytest.fixture
def approvals(client):
    """Three executions: running, paused and cancelled."""
    executions = [client.start("approval", {"cents": 100 * n}, id=f"e{n}") for n in range(3)]
    executions[1].pause()
    executions[2].cancel(force=True)
    until("the index", lambda: list(client.list_executions(status="cancelled")))


def test_created_tells_a_start_from_a_repeat(client):
    assert [client.start("approval", {"cents": 1}, id="a").created for _ in range(2)] == [True, False]
    options = {"id": "b", "signal": "approve", "payload": {"by": "ann"}, "dedup_id": "once"}
    execution = client.signal_with_start("approval", {"cents": 1}, **options)
    assert execution.created and execution.result(dict[str, str]) == {"by": "ann"}
    assert not client.signal_with_start("approval", **options | {"id": "a"}).created


def test_pause_resume_history_and_delete(client):
    execution = client.start("approval", {"cents": 1})
    execution.pause()
    execution.signal("approve", {"n": 1})
    with pytest.raises(TimeoutError, match=f"{execution.id} has not finished after 0.05 s: .*(?i:paused)"):
        execution.result(timeout=0.05)
    assert execution.state()["status"] == "PAUSED"
    execution.resume()
    assert execution.result() == execution.query("answer") == {"n": 1}
    events = list(execution.history(page_size=2))
    assert len(events) > 4 and [event["seq"] for event in events] == list(range(1, len(events) + 1))
    assert list(execution.history(start=3)) == events[2:]
    execution.delete()
    with pytest.raises(OrbitError, match="NOT_FOUND"):
        execution.state()


def test_redrive_retries_or_resolves(dev, client):
    worker, (name, source) = Worker(), workflow()

    @worker.task("echo")
    def refuse(_):
        raise Failure("REFUSED", retryable=False)

    dev.run(worker)
    client.deploy(source)
    execution = client.start(name)
    for options in ({}, {"steps": "echo", "action": "resolve", "output": {"id": 7}}):
        with pytest.raises(ExecutionFailed):
            execution.result()
        execution.redrive(**options)
    assert execution.result() == {"id": 7}
    with pytest.raises(ValueError, match="steps is empty"):
        execution.redrive([])


def test_filter_that_cannot_match_is_logged(client, caplog):
    client.count_executions(workflow="missing")
    client.list_page(workflow="missing")
    assert caplog.text.count("there is no workflow `missing`") == 2


def test_lists_are_paged_and_filtered(client, approvals):
    def ids(**filter):
        return sorted(execution.id for execution in client.list_executions(page_size=1, **filter))

    later = datetime.now(UTC) + timedelta(days=1)
    assert ids() == ids(workflow="approval", until=later) == ["e0", "e1", "e2"]
    assert ids(status=["running", "PAUSED"]) == ["e0", "e1"]
    assert ids(attributes={"large": True}) == ["e2"]
    assert ids(since=later) == ids(attention=True) == []
    first = client.list_page(page_size=2)
    assert len(first.executions) == 2 and len(client.list_page(cursor=first.next_cursor).executions) == 1
    with pytest.raises(TypeError, match="unknown filter 'state'"):
        ids(state="running")


def test_counts_runs_and_units(client, approvals):
    assert client.count_executions() == Count(3, False)
    assert client.count_executions(status=["running", "paused"]).count == 2
    assert client.count_executions(status="cancelled", attributes={"large": False}).count == 0
    assert [(run.run, run.status) for run in client.execution("e2").runs()] == [(1, "CANCELLED")]
    assert [key for key, _ in client.execution("e0").units()] == ["wait"]
    assert not list(client.execution("e0").units("other"))


async def test_the_stub_reaches_other_methods(dev, client):
    async with Client(dev.address) as asynchronous:
        response = await asynchronous.stub.ListWorkflows(api.ListWorkflowsRequest())
    assert response == client.stub.ListWorkflows(api.ListWorkflowsRequest())
    assert response.workflows[0].name == "approval"
    with pytest.raises(OrbitError, match="NOT_FOUND"):
        client.stub.GetInput(api.GetPayloadRequest(execution_id="missing"))
    with pytest.raises(TypeError, match="takes orbit_sdk.api.GetBatchRequest"):
        client.stub.GetBatch(api.ListWorkflowsRequest())


def test_closing_ends_a_wait_in_another_thread(dev, client):
    class Notice(Interceptor):
        async def intercept_call(self, call, proceed):
            waiting.set()
            return await proceed(call)

    waiting, id = Event(), client.start("approval", {"cents": 1}).id
    with ThreadPoolExecutor() as pool, SyncClient(dev.address, interceptors=[Notice()]) as second:
        result = pool.submit(second.execution(id).result)
        assert waiting.wait(60)
    assert isinstance(result.exception(), CancelledError)
    with pytest.raises(RuntimeError, match="closed"):
        second.start("approval")


def test_options_of_signal_with_start_and_backfill_reach_the_node(dev, client):
    class Record(Interceptor):
        async def intercept_call(self, call, proceed):
            sent.append(call.request)
            return await proceed(call)

    options = {"id": "a", "signal": "approve", "priority": 1, "fairness_key": "k"}
    execution = client.signal_with_start("approval", {"cents": 1}, **options)
    created = next(iter(execution.history()))
    assert (created["priority"], created["fairness_key"]) == (1, "k")

    sent, period = [], [datetime(year, 1, 1, tzinfo=UTC) for year in (2020, 2021)]
    client.schedule("leap").create("approval", {"cents": 1}, cron="0 9 29 2 *")
    with SyncClient(dev.address, interceptors=[Record()]) as second:
        assert second.schedule("leap").backfill(*period, keep_live=True) == 1
    assert sent[-1].keep_live


def test_schedules_and_delayed_starts(client):
    later = datetime(2100, 1, 1, tzinfo=UTC)
    assert client.start("approval", {"cents": 1}, start_at=later).state()["start_at_ms"] == 4_102_444_800_000
    assert client.start("approval", {"cents": 1}, start_after=3600).state()["start_at_ms"]

    schedule = client.schedule("leap")
    created = schedule.create("approval", {"cents": 1}, cron="0 9 29 2 *", timezone="Asia/Tokyo", jitter="1s")
    assert [time.hour for time in created.next_times] == [0] * 5
    updated = schedule.update(jitter="", revision=created.revision)
    assert (updated.input, updated.settings) == ({"cents": 1}, created.settings | {"jitter": None})
    with pytest.raises(OrbitError, match="SCHEDULE_CONFLICT"):
        schedule.update(overlap="allow", revision=created.revision)
    schedule.pause()
    assert schedule.state().settings["paused"]
    schedule.resume()
    client.schedule("other").create("approval", {"cents": 1}, interval="1h", paused=True)
    assert [state.settings["paused"] for state in client.list_schedules(page_size=1)] == [False, True]

    execution = schedule.trigger()
    execution.signal("approve")
    assert [summary.id for summary in client.list_executions(schedule="leap")] == [execution.id]
    assert schedule.state().recent[0].execution_id == execution.id
    assert schedule.backfill(later.replace(year=2020), later.replace(year=2025)) == 2
    schedule.delete()
    with pytest.raises(OrbitError, match="SCHEDULE_NOT_FOUND"):
        schedule.state()
