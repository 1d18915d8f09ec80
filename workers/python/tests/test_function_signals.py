"""Signals in races, cancelled waits and new runs."""

import asyncio
from contextlib import suppress
from dataclasses import dataclass
from datetime import date
from functools import partial

import pytest
from function_support import REFUND, event
from orbit_sdk import Done, Failure, Signal, StepFailed, SyncClient
from orbit_sdk._functions.activation import Activation
from orbit_sdk._functions.replay import Replay

A, B, C = Signal("a", int), Signal("b", int), Signal("c", int)


def branches(ctx):
    return [ctx.scope(it.name, lambda it=it: ctx.wait_for_signal("wait", it)) for it in (A, B)]


async def durable_race(ctx):
    return (await ctx.race("next", *branches(ctx))).value


async def nested_race(ctx):
    async def branch(signal):
        return (await ctx.race("inner", ctx.wait_for_signal("wait", signal), ctx.sleep("day", "1d"))).value

    return (await ctx.race("next", *(ctx.scope(it.name, lambda it=it: branch(it)) for it in (A, B)))).value


async def first_of(operations):
    done, pending = await asyncio.wait(map(asyncio.create_task, operations), return_when=asyncio.FIRST_COMPLETED)
    for task in pending:
        task.cancel()
    return done.pop().result()


def native_race(ctx):
    return first_of(ctx.wait_for_signal(it.name, it) for it in (A, B))


def native_race_of_scopes(ctx):
    return first_of(branches(ctx))


def scope_that_leaves_a_wait(ctx):
    async def body():
        tasks = [asyncio.create_task(ctx.wait_for_signal(it.name, it)) for it in (A, B)]
        return await next(iter(asyncio.as_completed(tasks)))

    return ctx.scope("next", body)


RACES = [durable_race, nested_race, native_race, native_race_of_scopes, scope_that_leaves_a_wait]


def collector(race, count):
    async def code(_, ctx):
        async def turn(seen):
            seen = [*seen, await race(ctx)]
            await ctx.sleep("pause", 0.001)
            return Done(seen) if len(seen) == count else seen

        return await ctx.repeat("turns", [], turn)

    return code


def assert_all_arrive_in_order(seen, count):
    assert sorted(seen, key=lambda number: number % 2) == [*range(0, count, 2), *range(1, count, 2)]


@pytest.mark.parametrize("race", RACES)
async def test_race_loses_no_buffered_signal(app, either, race):
    await app.client.deploy(app.worker().function(app.name, uses=app.uses(A, B))(code := collector(race, 8)))
    app.execution = await app.start()
    for number in range(8):
        await app.execution.signal("ab"[number % 2], number)
    assert_all_arrive_in_order(await app.resume(code, A, B, worker=either), 8)


async def park(app, code, *uses, input=None):
    """Starts an execution, and leaves it without a worker as soon as it waits."""
    async with app.serve(code, A, B, *uses, worker=app.worker(max_idle_functions=0)):
        app.execution = await app.start(input)
        await event(app.execution, "StepSucceeded", "main.@1")


async def send(app, **payloads):
    for name, payload in payloads.items():
        await app.execution.signal(name, payload)


def next_signal(ctx, signal):
    """A lost signal fails the test after the timeout."""
    return ctx.wait_for_signal("later", signal, timeout="2s")


@pytest.mark.parametrize("race", RACES)
async def test_signal_of_a_loser_reaches_the_next_wait(app, either, race, caplog):
    async def code(_, ctx):
        return [await race(ctx), await next_signal(ctx, B)]

    await park(app, code)
    await send(app, a=0, b=1)
    assert await app.resume(code, A, B, worker=either) == [0, 1]
    assert "may be lost" not in caplog.text


@pytest.mark.parametrize("race", [durable_race, native_race])
async def test_loop_over_a_race_gets_all_signals(app, race):
    await park(app, code := collector(race, 20))
    for number in range(20):
        await app.execution.signal("ab"[number % 2], number)
    assert_all_arrive_in_order(await app.resume(code, A, B), 20)


async def test_branch_that_collects_outside_gets_no_signal_twice(app):
    async def code(_, ctx):
        collected = []

        async def collect():
            while True:
                collected.append(await ctx.wait_for_signal("next", A))

        await ctx.race("batch", ctx.scope("collect", collect), ctx.wait_for_signal("close", B))
        return [*collected, await ctx.wait_for_signal("later", A)]

    await app.run_until("main.batch@1.collect@1.next@1", code, A, B)
    for name, number in [("a", 1), ("b", 0), ("a", 2)]:
        await app.execution.signal(name, number)
    assert await app.resume(code, A, B) == [1, 2]


async def test_inner_race_of_a_collecting_branch_returns_the_signal_of_its_loser(app):
    async def code(_, ctx):
        collected = []

        async def collect():
            collected.append(await durable_race(ctx))

        await ctx.race("batch", ctx.scope("collect", collect), ctx.sleep("day", "1d"))
        return [*collected, await next_signal(ctx, B)]

    await app.run_until("main.batch@1.collect@1.next@1.b@1.wait@1", code, A, B)
    await send(app, a=0, b=1)
    assert await app.resume(code, A, B) == [0, 1]


async def test_return_of_a_branch_waits_for_a_listener_that_sleeps_first(app):
    async def code(_, ctx):
        async def listen():
            cents = await ctx.wait_for_signal("add", B)
            await ctx.sleep("pause", 0.2)
            await ctx.step("pay", app.bank.charge, cents)

        async def branch():
            asyncio.create_task(listen())
            await ctx.wait_for_signal("stop", A)

        await ctx.race("first", ctx.scope("branch", branch), ctx.sleep("day", "1d"))

    await app.run_until("main.first@1.branch@1.add@1", code, A, B)
    await send(app, b=7, a=0)
    await app.resume(code, A, B)
    assert app.bank.charges == [7]


async def test_race_takes_all_items_before_the_signal_of_its_last_branch(app):
    async def code(_, ctx):
        items = []
        while True:
            first = await ctx.race("next", ctx.wait_for_signal("item", A), ctx.wait_for_signal("close", B))
            if first.winner == "close":
                return items
            items.append(first.value)

    await park(app, code)
    for number in range(5):
        await send(app, a=number)
    await send(app, b=0)
    assert await app.resume(code, A, B) == [0, 1, 2, 3, 4]


WAITS = {
    "wait": lambda ctx: ctx.wait_for_signal("wait", B),
    "scope": lambda ctx: ctx.scope("inner", lambda: ctx.wait_for_signal("wait", B)),
    "race": lambda ctx: ctx.race("first", ctx.wait_for_signal("wait", B), ctx.sleep("day", "1d")),
    "gather": lambda ctx: asyncio.gather(ctx.wait_for_signal("wait", B), ctx.sleep("day", "1d")),
}


def cancels(wait):
    async def code(_, ctx):
        task = asyncio.ensure_future(wait(ctx))
        await ctx.wait_for_signal("stop", A)
        task.cancel()
        with suppress(asyncio.CancelledError):
            return f"the cancelled task has returned {await task}"
        await ctx.step("pay", abs, 1)
        return await next_signal(ctx, B)

    return code


@pytest.mark.parametrize("signals", [{"a": 0, "b": 1}, {"b": 1, "a": 0}], ids=["queued", "unread"])
@pytest.mark.parametrize("wait", WAITS)
async def test_cancelled_task_returns_its_signal(app, either, wait, signals):
    await park(app, code := cancels(WAITS[wait]))
    await send(app, **signals)
    assert await app.resume(code, A, B, worker=either) == 1


def lose_first_cancel(monkeypatch, action="restart"):
    """The worker drops the activation, as in a crash, after its code has cancelled a step.

    With the action `park`, the node also releases its next held result.
    """
    send_update = Activation._send_update

    def crash(self, replay):
        if any(entry.action == "cancel" for entry in replay.outbox):
            monkeypatch.setattr(Activation, "_send_update", send_update)
            self._leave_with(action)
        else:
            send_update(self, replay)

    monkeypatch.setattr(Activation, "_send_update", crash)


@pytest.mark.parametrize("signals", [{"a": 0, "b": 1}, {"b": 1, "a": 0}], ids=["queued", "unread"])
async def test_cancel_survives_a_crash_before_its_entry(app, monkeypatch, signals):
    await park(app, code := cancels(WAITS["wait"]))
    await send(app, **signals)
    lose_first_cancel(monkeypatch)
    assert await app.resume(code, A, B) == 1


async def with_timeout(operation):
    async with asyncio.timeout(1):
        return await operation


def times_out(limit, wait):
    async def code(_, ctx):
        try:
            outcome = await limit(wait(ctx))
        except TimeoutError:
            outcome = "timed out"
        return [outcome, await next_signal(ctx, B if outcome == "timed out" else A)]

    return code


async def signal_after_the_timer(app, code):
    await park(app, code)
    await event(app.execution, "StepSucceeded", "main.asyncio_timer@1")
    await send(app, b=1)


@pytest.mark.parametrize(
    ("limit", "wait"), [(with_timeout, "wait"), (with_timeout, "race"), (partial(asyncio.wait_for, timeout=1), "race")]
)
async def test_timeout_returns_a_signal_that_arrives_after_it(app, monkeypatch, limit, wait):
    await signal_after_the_timer(app, code := times_out(limit, WAITS[wait]))
    lose_first_cancel(monkeypatch)
    assert await app.resume(code, A, B) == ["timed out", 1]


def act_as_0_9_0(patch):
    """That release sends no `seen`, and ignores `is_revocable`."""
    send_request, receive = Activation._send, Replay.receive

    def send_without_seen(self, **fields):
        for entry in fields.get("entries", ()):
            entry.ClearField("seen")
        return send_request(self, **fields)

    def receive_as_final(self, result):
        result.is_revocable = False
        receive(self, result)

    patch.setattr(Activation, "_send", send_without_seen)
    patch.setattr(Replay, "receive", receive_as_final)


async def test_replay_delivers_the_result_that_an_older_worker_has_delivered(app, monkeypatch):
    async def code(_, ctx):
        first = await asyncio.wait_for(WAITS["race"](ctx), 1)
        return [first.value, await ctx.wait_for_signal("last", B)]

    await signal_after_the_timer(app, code)
    with monkeypatch.context() as patch:
        act_as_0_9_0(patch)
        lose_first_cancel(patch, "park")
        async with app.serve(code, A, B):
            await event(app.execution, "StepAdded", "main.last@1")
    await send(app, b=2)
    assert await app.resume(code, A, B) == [1, 2]


async def test_lost_signal_of_an_older_workers_wait_is_reported(app, monkeypatch, caplog):
    with monkeypatch.context() as patch:
        act_as_0_9_0(patch)
        await park(app, code := collector(native_race, 1))
    await send(app, a=0, b=1)
    lose_first_cancel(monkeypatch, "park")
    assert await app.resume(code, A, B) == [0]
    assert f"the signal b for execution {app.execution.id} may be lost" in caplog.text


async def without_cancel(ctx):
    tasks = [asyncio.create_task(ctx.wait_for_signal(it.name, it)) for it in (A, B)]
    done, pending = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    await ctx.step("pay", abs, 1)
    return done.pop().result(), pending.pop()


@pytest.mark.parametrize("fails", [False, True])
async def test_unread_signal_of_a_loser_returns_at_the_end_of_its_scope(app, either, fails):
    async def code(_, ctx):
        async def body():
            await without_cancel(ctx)
            if fails:
                raise Failure("DECLINED")

        with suppress(StepFailed):
            await ctx.scope("inner", body)
        return await next_signal(ctx, B)

    await park(app, code)
    await send(app, a=0, b=1)
    assert await app.resume(code, A, B, worker=either) == 1


async def test_redrive_gives_a_loser_its_signal_again(app):
    errors = [Failure("DECLINED", retryable=False)]

    def flaky():
        if errors:
            raise errors.pop()

    async def code(_, ctx):
        first, loser = await without_cancel(ctx)
        await ctx.step("flaky", flaky)
        return [first, await loser]

    await park(app, code)
    await send(app, a=0, b=1)
    async with app.serve(code, A, B):
        await event(app.execution, "WorkflowFailed")
    assert await app.redrive(code, A, B) == [0, 1]


def signal_before(action, monkeypatch, app, send):
    """Calls `send` with the execution after the code has made such an entry, and before the node gets it."""
    send_update = Activation._send_update

    def delayed(self, replay):
        if any(entry.action == action for entry in replay.outbox):
            monkeypatch.setattr(Activation, "_send_update", send_update)
            with SyncClient(app.address) as client:
                send(client.execution(app.execution.id))
        send_update(self, replay)

    monkeypatch.setattr(Activation, "_send_update", delayed)


async def fail_beside(ctx, wait, is_fixed=lambda: False):
    def pay():
        if not is_fixed():
            raise Failure("DECLINED", retryable=False)

    listener = asyncio.ensure_future(wait(ctx))
    await ctx.wait_for_signal("stop", A)
    await ctx.step("pay", pay)
    return await listener


async def listen(ctx):
    return await ctx.wait_for_signal("wait", B)


LISTENERS = {"wait": WAITS["wait"], "scope": WAITS["scope"], "helper": listen}


@pytest.mark.parametrize("wait", LISTENERS)
async def test_signal_during_a_failure_reaches_the_next_wait(app, either, monkeypatch, caplog, wait):
    async def code(_, ctx):
        with suppress(StepFailed):
            await ctx.scope("block", lambda: fail_beside(ctx, LISTENERS[wait]))
        return await next_signal(ctx, B)

    await park(app, code)
    await send(app, a=0)
    signal_before("fail", monkeypatch, app, lambda execution: execution.signal("b", 1))
    assert await app.resume(code, A, B, worker=either) == 1
    assert "may be lost" not in caplog.text


@pytest.mark.parametrize("is_caught", [True, False])
async def test_signal_during_the_failure_of_another_branch_is_kept(app, monkeypatch, is_caught):
    is_fixed = False

    async def code(_, ctx):
        payment = ctx.scope("payment", lambda: fail_beside(ctx, lambda ctx: ctx.sleep("day", "1d"), lambda: is_fixed))
        with suppress(StepFailed if is_caught else ()):
            return (await ctx.race("first", payment, ctx.scope("other", lambda: listen(ctx)))).value
        return await next_signal(ctx, B)

    await park(app, code)
    await send(app, a=0)
    signal_before("fail", monkeypatch, app, lambda execution: execution.signal("b", 1))
    async with app.serve(code, A, B):
        await event(app.execution, "WorkflowCompleted" if is_caught else "WorkflowFailed")
    is_fixed = True
    assert await (app.execution.result() if is_caught else app.redrive(code, A, B)) == 1


@pytest.mark.parametrize("end", ["cancel", "return"])
@pytest.mark.parametrize("wait", ["wait", "helper"])
async def test_loser_takes_no_signal_while_its_block_acts_and_is_stopped(app, monkeypatch, wait, end):
    async def code(_, ctx):
        async def block():
            tasks = map(asyncio.ensure_future, (LISTENERS[wait](ctx), ctx.wait_for_signal("act", A)))
            await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
            await ctx.publish("report", 1)

        async def outer():
            tasks = [asyncio.ensure_future(it) for it in (ctx.scope("block", block), ctx.wait_for_signal("stop", C))]
            await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
            if end == "cancel":
                tasks[0].cancel()
                await ctx.sleep("pause", 0.001)

        await ctx.scope("outer", outer)
        return await next_signal(ctx, B)

    await park(app, code, C)
    await send(app, a=0, c=0)
    signal_before(end, monkeypatch, app, lambda execution: execution.signal("b", 1))
    assert await app.resume(code, A, B, C) == 1


@pytest.mark.parametrize("wait", LISTENERS)
async def test_signal_during_a_failure_reaches_the_listener_after_a_redrive(app, monkeypatch, wait):
    is_fixed = False

    async def code(_, ctx):
        return await fail_beside(ctx, LISTENERS[wait], lambda: is_fixed)

    await park(app, code)
    await send(app, a=0)
    signal_before("fail", monkeypatch, app, lambda execution: execution.signal("b", 1))
    async with app.serve(code, A, B):
        await event(app.execution, "SignalReturned")
        await event(app.execution, "WorkflowFailed")
    is_fixed = True
    assert await app.redrive(code, A, B) == 1


async def test_failure_leaves_a_signal_in_a_race_for_the_redrive(app, monkeypatch):
    is_fixed = False

    async def code(_, ctx):
        return (await fail_beside(ctx, WAITS["race"], lambda: is_fixed)).value

    await park(app, code)
    await send(app, a=0)
    signal_before("fail", monkeypatch, app, lambda execution: execution.signal("b", 1))
    async with app.serve(code, A, B):
        await event(app.execution, "WorkflowFailed")
    is_fixed = True
    assert await app.redrive(code, A, B) == 1


async def read_by_await(task):
    await task


async def read_by_wait(task):
    await asyncio.wait([task])


async def read_by_done(task):
    assert task.done()


@pytest.mark.parametrize("read", [read_by_await, read_by_wait, read_by_done])
async def test_signal_that_the_code_has_read_does_not_return(app, read):
    async def code(_, ctx):
        if ctx.run == 2:
            return await next_signal(ctx, B)
        _, loser = await without_cancel(ctx)
        await read(loser)
        loser.cancel()
        ctx.continue_as_new(None)

    await park(app, code)
    await send(app, a=0, b=1)
    await send(app, b=2)
    assert await app.resume(code, A, B) == 2


@pytest.mark.parametrize("ends", ["return", "continue_as_new"])
async def test_listener_returns_the_signal_that_it_has_not_seen(app, either, ends):
    async def code(_, ctx):
        async def listen():
            while True:
                await ctx.step("pay", app.bank.charge, await ctx.wait_for_signal("add", B))

        async def body():
            asyncio.create_task(listen())
            await ctx.wait_for_signal("stop", A)

        if ends == "return":
            await ctx.scope("inner", body)
        elif ctx.run == 1:
            await body()
            ctx.continue_as_new(None)
        return await next_signal(ctx, B)

    await park(app, code)
    await send(app, a=0, b=1)
    assert (await app.resume(code, A, B, worker=either), app.bank.calls) == (1, [])


async def test_listener_takes_no_further_signal_from_the_next_run(app):
    async def code(seen: list[int], ctx):
        async def listen():
            while True:
                seen.append(await ctx.wait_for_signal("add", A))
                arrived.set()

        if ctx.run == 3:
            return seen
        arrived = asyncio.Event()
        asyncio.create_task(listen())
        await arrived.wait()
        ctx.continue_as_new(seen)

    execution = await app.run_until("main.add@1", code, A, input=[])
    for number in (1, 2, 3):
        await execution.signal("a", number)
    assert await app.resume(code, A) == [1, 2]


@dataclass
class Delivery:
    day: date


MOVE = Signal("move", Delivery)


@pytest.mark.parametrize(
    "wait",
    [
        lambda ctx: ctx.wait_for_signal("move", MOVE),
        lambda ctx: ctx.scope("inner", lambda: ctx.wait_for_signal("move", MOVE)),
        lambda ctx: ctx.race("first", ctx.wait_for_signal("move", MOVE), ctx.sleep("day", "1d")),
    ],
)
async def test_undecodable_signal_can_be_caught_and_refunds_nothing(app, wait):
    def release(caught):
        async def code(_, ctx):
            await ctx.step("pay", app.bank.charge, 1, compensate=REFUND)
            try:
                await wait(ctx)
            except caught as error:
                await wait(ctx)
                return error.code

        return code

    async with app.serve(release(KeyError), MOVE):
        app.execution = await app.start()
        for day in ("tomorrow", "2030-01-01"):
            await app.execution.signal("move", {"day": day})
        assert "payload.day" in (await event(app.execution, "StepSuspended"))["error"]["message"]
    assert (await app.redrive(release(StepFailed), MOVE), app.bank.charges) == ("INVALID_INPUT", [1])
