"""Signals in races, cancelled waits and new runs."""

import asyncio
from dataclasses import dataclass
from datetime import date

import pytest
from function_support import REFUND, event
from orbit_sdk import Done, Signal, StepFailed

A, B = Signal("a", int), Signal("b", int)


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


@pytest.mark.parametrize("race", [durable_race, native_race, native_race_of_scopes])
async def test_signal_that_a_loser_has_consumed_is_reported(app, race, caplog):
    async with app.serve(code := collector(race, 1), A, B, worker=app.worker(max_idle_functions=0)):
        app.execution = await app.start()
        await event(app.execution, "StepSucceeded", "main.@1")
    await app.execution.signal("a", 0)
    await app.execution.signal("b", 1)
    assert await app.resume(code, A, B) == [0]
    assert f"the signal b for execution {app.execution.id} may be lost" in caplog.text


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
