"""Filters, the change feed and the attributes of functions, against real nodes."""

from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from function_support import result
from orbit_nodes.sandbox import until
from orbit_sdk import ExecutionFailed, Failure, Interceptor, OrbitError, Signal, SyncClient
from pydantic import create_model

WORKFLOWS = (Path(__file__).parents[2] / "testdata/business-state.yaml").read_text()
GO = Signal("go")
DUE = datetime(2030, 1, 1, tzinfo=UTC)
ATTRIBUTES = {
    "stage": {"type": "string", "mutable": True},
    "owner": {"type": "string", "mutable": True, "value": "'ann'"},
    "due": {"type": "time", "mutable": True},
    "shop": {"type": "string", "value": "'north'"},
}


@pytest.fixture
def client(dev):
    with SyncClient(dev.address) as client:
        client.deploy(WORKFLOWS)
        yield client


def test_filters(client):
    for size, team in enumerate(["a,b", "a", 'c"']):
        client.start("ticket", {"team": team, "size": size}, id=f"t{size}")
    client.start("checkout", {}, id="c")
    until("the index", lambda: client.count_executions(status="failed").count == 2 or None)
    child, later = next(client.list_executions(workflow="payment")).id, datetime.now(UTC) + timedelta(days=1)
    for filter, ids in [
        ({"workflow": ["payment", "checkout"]}, ["c", child]),
        ({"workflow": ["checkout"]}, ["c"]),
        ({"attributes": {"team": ["a,b", 'c"']}}, ["t0", "t2"]),
        ({"attributes": {"size.in": (0, 1), "size.gt": 0}}, ["t1"]),
        ({"attributes": {"*": "a"}}, ["t1"]),
        ({"problem": "stuck"}, []),
        ({"error_code": "CARD_DECLINED", "workflow": ["payment", "ticket"]}, [child]),
        ({"parent": "c"}, [child]),
        ({"id_prefix": "t1"}, ["t1"]),
        ({"step": "open"}, ["t0", "t1", "t2"]),
        ({"finished_until": later}, ["c", child]),
        ({"finished_since": later}, []),
    ]:
        assert sorted(it.id for it in client.list_executions(**filter)) == sorted(ids), filter
        assert client.count_executions(**filter).count == len(ids), filter
    for filter in ({"workflow": []}, {"workflow": ["a,b", "c"]}, {"attributes": {"team": []}}):
        with pytest.raises(ValueError, match="empty"):
            client.count_executions(**filter)


def test_the_feed_begins_now_and_resumes_at_a_cursor(client, shared):
    client.start("ticket", {"team": "a", "size": 1}, id="early")
    pages = client.follow_changes(workflow="pay*", status="failed")
    first = next(pages)
    assert first.changes == first.unavailable_shards == []
    client.start("payment", {}, id="p")
    (change,) = next(page for page in pages if page.changes).changes
    assert (change.execution_id, change.error_code, change.expected_failure) == ("p", "CARD_DECLINED", True)
    assert client.read_changes(cursor=first.cursor, start="oldest", status="failed").changes == [change]
    assert [it.execution_id for it in client.read_changes(start="oldest", exclude_workflow="p*").changes] == ["early"]
    with pytest.raises(ValueError, match="kind is empty"):
        client.read_changes(kind=[])
    with SyncClient(shared.address) as other, pytest.raises(OrbitError, match="CURSOR_EXPIRED"):
        next(other.follow_changes(cursor=first.cursor))


def test_a_follower_waits_only_with_a_cursor_and_survives_a_restart(sandbox, node, address):
    waits = []

    class Record(Interceptor):
        async def intercept_call(self, call, proceed):
            waits.append(call.request.wait_ms)
            return await proceed(call)

    with SyncClient(address) as client, SyncClient(["127.0.0.1:1", address], interceptors=[Record()]) as follower:
        client.deploy(WORKFLOWS)
        pages = follower.follow_changes(status="failed")
        next(pages)
        client.start("payment", {}, id="p")
        node.kill().start("dev", cluster_shards=1)
        assert [it.execution_id for it in next(page for page in pages if page.changes).changes] == ["p"]
    assert waits[:2] == [0, 10_000]


async def test_a_function_sets_attributes_whose_values_may_change_in_a_release(app):
    def release(stage):
        async def code(_, ctx):
            await ctx.set_attributes("review", {"stage": stage, "due": DUE})
            await ctx.wait_for_signal("go", GO)
            await ctx.set_attributes("release", {"owner": None})

        return code

    async with app.serve(release("review"), GO, attributes=ATTRIBUTES):
        execution = await app.start()
        while not (await app.client.list_page(workflow=app.name, attributes={"due": [DUE], "owner": "ann"})).executions:
            pass
    await execution.signal("go")
    async with app.serve(release("in review"), GO, attributes=ATTRIBUTES):
        await result(execution)
    (summary,) = (await app.client.list_page(workflow=app.name)).executions
    assert summary.attributes.keys() == {"stage", "due", "shop"} and summary.attributes["stage"] == "review"


@pytest.mark.parametrize("values", [{"shop": "south"}, {"missing": 1}, {"stage": 1}, {"stage": "x" * 1001}, "stage"])
async def test_an_invalid_attribute_suspends_the_function(app, values):
    async def code(_, ctx):
        await ctx.set_attributes("mark", values)

    assert (await app.suspension(code, attributes=ATTRIBUTES))["code"] == "FUNCTION_INVALID"


async def test_expected_failures_and_attributes_belong_to_the_version(app):
    async def code(_, ctx):
        raise Failure("CARD_DECLINED")

    declared = {"attributes": ATTRIBUTES, "expected_failures": ["CARD_DECLINED"]}
    with pytest.raises(ExecutionFailed):
        await app.run(code, **declared)
    page = await app.client.read_changes(start="oldest", workflow=app.name, status="failed", page_size=1000)
    while page.has_more and not page.changes:
        page = await app.client.read_changes(cursor=page.cursor, workflow=app.name, status="failed")
    assert page.changes[0].expected_failure
    for changed in (
        {"expected_failures": []},
        {"attributes": {}},
        {"attributes": ATTRIBUTES | {"shop": ATTRIBUTES["stage"]}},
    ):
        with pytest.raises(OrbitError, match="DEFINITION_CONFLICT"):
            await app.client.deploy(app.worker().function(app.name, uses=app.uses(), **declared | changed)(code))


async def test_new_descriptions_keep_a_document_with_attributes(app):
    async def deploy(description):
        note = Signal("note", create_model("Note", __doc__=description))
        options = {"uses": [note], "attributes": ATTRIBUTES, "expected_failures": ["B", "A"]}
        return await app.client.deploy(app.worker().function(app.name, **options)(code))

    async def code(_, ctx):
        pass

    await deploy("old")
    assert "keeps its registered document" in (await deploy("new"))[-1]
