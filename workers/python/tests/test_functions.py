"""The operations of durable functions, on a node."""

import asyncio
from dataclasses import dataclass
from datetime import timedelta
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest
from function_support import CHARGE, ONCE, REFUND, App, event, result
from orbit_sdk import (
    HTTP,
    Compensation,
    Done,
    ExecutionFailed,
    Failure,
    Interceptor,
    OrbitError,
    Sends,
    Signal,
    StepFailed,
    api,
    events,
)
from orbit_sdk._session import Session
from pydantic import BaseModel
from support import retries

GO = Signal("go")


@dataclass
class Item:
    cents: int


class Order(BaseModel):
    items: list[Item]


def refuse():
    raise Failure("REFUSED", "no funds", retryable=False, details={"left": 0})


async def test_values_are_typed_and_checked(app):
    tasks = []

    class Recorder(Interceptor):
        async def intercept_task(self, input, ctx, proceed):
            tasks.append(ctx.task)
            return await proceed(input)

    worker = app.worker(slots=1, interceptors=[Recorder()])

    @worker.task("double")
    def double(item: Item) -> Item:
        return Item(2 * item.cents)

    async def code(order: Order, ctx) -> Item:
        item = await ctx.call("remote", double, await ctx.step("local", double, order.items[0]))
        await ctx.sleep_until("later", await ctx.now() + timedelta(milliseconds=1))
        await ctx.publish("price", [item.cents, "${input}"])
        return item

    assert await app.run(code, double, input=Order(items=[Item(1)]), worker=worker) == {"cents": 4}
    assert await app.execution.query("price") == [4, "${input}"]
    assert tasks == [f"{app.name}.local", "double"]
    with pytest.raises(OrbitError, match="cents"):
        await app.start({"items": [{"cents": "one"}]})


async def test_chain_sends_one_update_per_step(app, monkeypatch):
    updates, send, runs = {}, Session.update_function, []

    def record(session, request, respond):
        send(session, request, respond)
        updates[request.request_id] = [entry.action for entry in request.entries]

    async def code(_: None, ctx):
        runs.append(1)
        return sum([await ctx.step("pay", app.bank.charge, cents) for cents in range(30)])

    monkeypatch.setattr(Session, "update_function", record)
    assert await app.run(code) == 435
    assert [it for it in updates.values() if it] == [["add"], *[["complete", "add"]] * 29, ["complete", "return"]]
    assert runs == [1]


@pytest.mark.parametrize(("slots", "limit"), [(2, None), (8, 1)])
async def test_inline_steps_obey_slots_and_limits(app, slots, limit):
    running, peaks = set(), []

    async def work(number):
        running.add(number)
        peaks.append(len(running))
        await app.client.count_executions(workflow=app.name)
        running.remove(number)
        return number

    async def code(_, ctx):
        return await asyncio.gather(*(ctx.step("work", work, number, key=number) for number in range(8)))

    if limit:
        settings = api.LimitSettings(task=f"{app.name}.work", concurrency=limit)
        await app.client.stub.SetLimit(api.SetLimitRequest(name=app.name, settings=settings))
    assert await app.run(code, worker=app.worker(slots=slots)) == list(range(8))
    assert len(peaks) == 8 and max(peaks) <= (limit or slots)


async def test_large_updates_and_journals_are_split(app, caplog):
    async def code(_, ctx):
        await asyncio.gather(*(ctx.publish("small", number) for number in range(1010)))
        await asyncio.gather(*(ctx.publish("large", letter * 900_000) for letter in "abcde"))
        await ctx.publish("ready", True)
        return await ctx.wait_for_signal("go", GO)

    async with app.serve(code, GO):
        execution = await app.start()
        assert await execution.query("ready", wait=100)
    seen = []
    async with app.serve(code, GO, worker=app.worker(on_replay=seen.append)):
        await execution.signal("go", 1)
        assert await execution.result() == 1
    assert "use ctx.repeat" in caplog.text
    assert any(isinstance(it, events.FunctionReplayed) and it.steps > 1015 for it in seen)


async def test_steps_are_retried_and_their_failures_can_be_caught(app):
    def flaky(_, ctx):
        if ctx.attempt < 3:
            raise Failure("BUSY")
        return ctx.attempt

    async def code(_, ctx):
        errors = await asyncio.gather(
            ctx.step("refuse", refuse),
            ctx.step("opaque", lambda: object()),
            ctx.step("large", lambda: "x" * (3 << 20)),
            ctx.wait_for_signal("go", GO, timeout=0.001),
            ctx.scope("slow", lambda: ctx.step("hang", lambda: asyncio.Event().wait(), retry=ONCE), deadline="50ms"),
            return_exceptions=True,
        )
        return [it.code for it in errors], errors[0].details, await ctx.step("flaky", flaky, None, retry=retries(3))

    codes = ["REFUSED", "INVALID_OUTPUT", "OUTPUT_TOO_LARGE", "AWAIT_TIMEOUT", "DEADLINE_EXCEEDED"]
    assert await app.run(code, GO) == [codes, {"left": 0}, 3]


async def test_failed_scope_compensates_only_its_steps(app):
    async def code(_, ctx):
        async def attempt():
            await ctx.call("pay", CHARGE, 2, compensate=REFUND)
            await ctx.step("refuse", refuse)

        await ctx.step("pay", app.bank.charge, 1, compensate=REFUND)
        await ctx.step("deposit", app.bank.charge, 3, compensate=Compensation(REFUND, always=True))
        with pytest.raises(StepFailed, match="REFUSED"):
            await ctx.scope("attempt", attempt)

    await app.run(code)
    assert (app.bank.calls, app.bank.charges) == ([1, 3, 2], [1])


async def test_failure_compensates_the_function(app):
    async def code(_, ctx):
        async def iteration(_):
            refuse()

        await ctx.step("pay", app.bank.charge, 1, compensate=REFUND)
        await ctx.repeat("loop", None, iteration)

    with pytest.raises(ExecutionFailed, match="REFUSED"):
        await app.run(code)
    assert (app.bank.calls, app.bank.charges) == ([1], [])


async def test_race_compensates_the_loser_after_a_restart(app):
    offer = Signal("offer", Item)

    async def code(_, ctx):
        async def slow():
            await ctx.step("pay", app.bank.charge, 1, compensate=REFUND)
            await ctx.sleep("rest", "1d")

        first = await ctx.race("first", ctx.scope("slow", slow), ctx.wait_for_signal("offer", offer))
        return first.winner, first.value.cents

    async with app.serve(code, offer):
        execution = await app.start()
        await event(execution, "StepAdded", "main.first@1.slow@1.rest@1")
    await execution.signal("offer", Item(7))
    async with app.serve(code, offer):
        assert await result(execution) == ["offer", 7]
    assert (app.bank.calls, app.bank.charges) == ([1], [])


async def test_cancelled_wait_consumes_no_signal(app):
    async def code(_, ctx):
        try:
            async with asyncio.TaskGroup() as group:
                group.create_task(ctx.wait_for_signal("first", GO))
                group.create_task(ctx.step("refuse", refuse))
        except* StepFailed:
            pass
        return await ctx.wait_for_signal("second", GO)

    async with app.serve(code, GO):
        execution = await app.start()
        await event(execution, "StepAdded", "main.second@1")
    async with app.serve(code, GO):
        await execution.signal("go", 5)
        assert await result(execution) == 5


async def test_repeat_resumes_at_its_open_iteration(app):
    entered = []

    async def code(_, ctx):
        async def iteration(item: Item) -> Item | Done[Item]:
            entered.append(item.cents)
            await ctx.step("pay", app.bank.charge, item.cents)
            if item.cents == 11:
                await ctx.wait_for_signal("go", GO)
            return Done(item) if item.cents == 12 else Item(item.cents + 1)

        return (await ctx.repeat("loop", Item(1), iteration)).cents

    async with app.serve(code, GO):
        execution = await app.start()
        await event(execution, "StepAdded", "main.loop@1#11.go@1")
    entered.clear()
    async with app.serve(code, GO):
        await execution.signal("go")
        assert await result(execution) == 12
    assert (entered, app.bank.calls) == ([11, 12], list(range(1, 13)))


async def test_child_signals_its_parent_and_waits_by_key(app):
    worker, verdict = app.worker(slots=1), Signal("verdict", Item, keyed=True)

    @worker.function(f"{app.name}_child", uses=[Sends(GO), verdict])
    async def child(parent: str, ctx) -> Item:
        await ctx.send_signal("tell", GO, "hello", execution=parent)
        return await ctx.wait_for_signal("verdict", verdict, correlation_key=42)

    async def code(_, ctx):
        return (await ctx.call("child", child, ctx.execution_id)).cents, await ctx.wait_for_signal("go", GO)

    async with app.serve(code, child, GO, worker=worker):
        execution = await app.start()
        await app.client.signal_by_key(child.name, "verdict", Item(3), key=42)
        assert await result(execution) == [3, "hello"]


async def test_continue_as_new(app):
    async def code(number: int, ctx):
        await ctx.step("pay", app.bank.charge, number, compensate=REFUND)
        return ctx.run if number == 3 else ctx.continue_as_new(number + 1)

    assert await app.run(code, input=1) == 3
    assert app.bank.charges == [1, 2, 3]


async def test_http_task_and_node_restart(sandbox):
    requests, entered, proceed = [], asyncio.Event(), asyncio.Event()

    class Vendor(BaseHTTPRequestHandler):
        def do_GET(self):
            requests.append(self.path)
            self.send_response(204)
            self.end_headers()

    vendor = f"127.0.0.1:{sandbox.serve(HTTPServer(('127.0.0.1', 0), Vendor)).server_port}"
    settings = {"cluster_shards": 1, "http_task_enabled": "true", "http_task_allow": vendor}
    node = sandbox.dev(**settings)
    app = App(node.address("grpc"))

    async def slow_charge(cents, ctx):
        entered.set()
        await proceed.wait()
        return await app.bank.charge(cents, ctx)

    async def code(_, ctx):
        response = await ctx.call("get", HTTP, {"method": "GET", "url": f"http://{vendor}/rate"})
        return response["status"], await ctx.step("pay", slow_charge, 1), await ctx.step("pay", slow_charge, 2)

    async with app.client, app.serve(code, HTTP):
        execution = await app.start()
        await entered.wait()
        node.kill()
        proceed.set()
        await asyncio.to_thread(lambda: node.start("dev", **settings).ready())
        assert await result(execution) == [204, 1, 2]
    assert (requests, app.bank.charges) == (["/rate"], [1, 2])


async def test_limit_on_an_inline_step_gives_no_warning(app):
    async def code(_, ctx):
        await ctx.step("pay", app.bank.charge, 1)

    async def warnings(function):
        settings = api.LimitSettings(task=f"{function}.pay", concurrency=1)
        return (await app.client.stub.SetLimit(api.SetLimitRequest(name=function, settings=settings))).warnings

    await app.client.deploy(app.worker().function(app.name)(code))
    assert await warnings(f"{app.name}_other")
    assert not await warnings(app.name)
