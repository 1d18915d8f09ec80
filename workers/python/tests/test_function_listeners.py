"""Signals that background code has taken when its function ends, or after it has lost a race."""

import asyncio
from contextlib import suppress

import pytest
from function_support import event
from orbit_sdk import Signal, StepFailed, api
from test_function_signals import A, B, next_signal, park, send

CLOSE = Signal("close", int)


async def transfer(ctx, bank, cents):
    await ctx.step("debit", bank.charge, cents)
    await ctx.sleep("gap", 0.01)
    await ctx.step("credit", bank.charge, -cents)


async def in_loop(ctx, bank):
    while True:
        await transfer(ctx, bank, await ctx.wait_for_signal("add", B))


async def in_repeat(ctx, bank):
    async def turn(_):
        await transfer(ctx, bank, await ctx.wait_for_signal("add", B))

    await ctx.repeat("turns", None, turn)


async def with_timeout(ctx, bank):
    while True:
        await transfer(ctx, bank, await asyncio.wait_for(ctx.wait_for_signal("add", B), 3600))


async def in_own_task(ctx, bank):
    while True:
        asyncio.create_task(transfer(ctx, bank, await ctx.wait_for_signal("add", B)))


async def after_race(ctx, bank):
    while True:
        first = await ctx.race("next", ctx.wait_for_signal("add", B), ctx.sleep("day", "1d"))
        await transfer(ctx, bank, first.value)


@pytest.mark.parametrize(
    ("listen", "end"),
    [(it, "return") for it in (in_loop, in_repeat, with_timeout, in_own_task, after_race)]
    + [(in_loop, "scope"), (in_loop, "continue")],
)
async def test_end_waits_for_a_busy_listener(app, either, listen, end):
    async def code(_, ctx):
        async def body():
            asyncio.create_task(listen(ctx, app.bank))
            await ctx.wait_for_signal("stop", A)

        if ctx.run == 1:
            await (ctx.scope("inner", body) if end == "scope" else body())
            if end == "continue":
                ctx.continue_as_new(None)
        if end == "scope":
            await ctx.sleep("last", 0.001)

    await park(app, code)
    await send(app, b=5, a=0)
    await app.resume(code, A, B, worker=either)
    assert app.bank.calls == [5, -5]


async def test_end_waits_for_the_listener_that_has_caused_it(app):
    async def code(_, ctx):
        async def listen():
            state["paid"] = await ctx.wait_for_signal("add", B)
            done.set()
            await transfer(ctx, app.bank, state["paid"])
            state["is_booked"] = True

        done, state = asyncio.Event(), {}
        asyncio.create_task(listen())
        await done.wait()
        return state

    await park(app, code)
    await send(app, b=5)
    assert await app.resume(code, A, B) == {"paid": 5, "is_booked": True}


async def test_signal_that_arrives_during_the_end_reaches_the_next_run(app, either):
    async def code(_, ctx):
        if ctx.run == 2:
            return await next_signal(ctx, A)
        asyncio.create_task(in_loop(ctx, app.bank))
        stop = asyncio.create_task(ctx.wait_for_signal("stop", A))
        asyncio.create_task(ignore(ctx))
        await stop
        ctx.continue_as_new(None)

    async def ignore(ctx):
        await ctx.step("ignore", app.bank.charge, await ctx.wait_for_signal("other", A))

    await park(app, code)
    await send(app, b=5, a=0)
    await send(app, a=7)
    assert (await app.resume(code, A, B, worker=either), app.bank.calls) == (7, [5, -5])


@pytest.mark.parametrize("starter", ["main", "listener"])
async def test_endless_poll_does_not_hold_the_end(app, starter):
    async def code(_, ctx):
        async def poll():
            if starter == "listener":
                await ctx.wait_for_signal("begin", B)
            while True:
                await ctx.sleep("pause", "1d" if starter == "main" else 0.001)

        if starter == "main":
            await ctx.wait_for_signal("begin", B)
        asyncio.create_task(poll())
        return await ctx.wait_for_signal("stop", A)

    await park(app, code)
    await send(app, b=0, a=1)
    assert await app.resume(code, A, B) == 1


@pytest.mark.parametrize("carries", [False, True])
async def test_signal_that_only_sets_a_variable_reaches_the_next_run_once(app, either, carries):
    async def code(earlier, ctx):
        async def listen():
            while True:
                seen.append(await ctx.wait_for_signal("add", B))

        if ctx.run == 2:
            return [*earlier, await next_signal(ctx, B)]
        seen = []
        asyncio.create_task(listen())
        await ctx.wait_for_signal("stop", A)
        ctx.continue_as_new(seen if carries else [])

    await park(app, code)
    await send(app, b=1, a=0)
    await send(app, b=2)
    assert await app.resume(code, A, B, worker=either) == ([1, 2] if carries else [1])


async def doubled(ctx):
    return 2 * await ctx.wait_for_signal("first", B)


LOSERS = {"wait": lambda ctx: ctx.wait_for_signal("first", B), "helper": doubled}


async def lose(ctx, code):
    loser = asyncio.create_task(code)
    await asyncio.wait([loser, asyncio.create_task(ctx.now())], return_when=asyncio.FIRST_COMPLETED)
    return loser


@pytest.mark.parametrize("is_early", [False, True])
@pytest.mark.parametrize("loser", LOSERS)
async def test_later_wait_gets_the_signal_of_a_loser(app, either, loser, is_early):
    async def code(_, ctx):
        await lose(ctx, LOSERS[loser](ctx))
        await ctx.wait_for_signal("ready", A)
        return await next_signal(ctx, B)

    await app.run_until("main.ready@1", code, A, B)
    await send(app, **({"b": 7, "a": 0} if is_early else {"a": 0, "b": 7}))
    assert await app.resume(code, A, B, worker=either) == 7


@pytest.mark.parametrize("is_early", [False, True])
@pytest.mark.parametrize("loser", LOSERS)
async def test_replaced_loser_waits_again_when_it_is_awaited(app, either, loser, is_early):
    async def code(_, ctx):
        task = await lose(ctx, LOSERS[loser](ctx))
        await ctx.wait_for_signal("ready", A)
        return [await next_signal(ctx, B), await task]

    await app.run_until("main.ready@1", code, A, B)
    await send(app, **({"b": 7, "a": 0} if is_early else {"a": 0, "b": 7}))
    await send(app, b=8)
    assert await app.resume(code, A, B, worker=either) == [7, 8 if loser == "wait" else 16]


async def test_loser_that_has_stored_its_signal_keeps_it(app):
    async def code(_, ctx):
        async def store():
            seen.append(await ctx.wait_for_signal("first", B))

        seen = []
        await lose(ctx, store())
        await ctx.wait_for_signal("ready", A)
        return [*seen, await next_signal(ctx, B)]

    await app.run_until("main.ready@1", code, A, B)
    await send(app, b=7, a=0)
    await send(app, b=8)
    assert await app.resume(code, A, B) == [7, 8]


@pytest.mark.parametrize("is_outside", [False, True])
async def test_wait_says_that_its_block_collects_outside(app, is_outside):
    async def code(_, ctx):
        async def collect():
            seen.append(await ctx.wait_for_signal("next", B))

        seen = []
        with suppress(StepFailed):
            await ctx.scope("batch", collect if is_outside else lambda: ctx.wait_for_signal("next", B), deadline=0.05)

    await app.run(code, B)
    added = await event(app.execution, "StepAdded", "main.batch@1.next@1")
    assert added["spec"].get("excerpt") == ("collected" if is_outside else None)
    history = await app.client.stub.GetHistory(api.GetHistoryRequest(execution_id=app.execution.id, omit_payloads=True))
    assert "StepAdded" in str(history)
    assert "excerpt" not in str(history)


@pytest.mark.parametrize("loser", LOSERS)
async def test_loser_in_a_branch_that_the_node_stops_keeps_no_signal(app, loser):
    async def code(_, ctx):
        async def branch():
            await lose(ctx, LOSERS[loser](ctx))
            await ctx.wait_for_signal("ready", A)
            await ctx.publish("state", "ready")
            await ctx.sleep("day", "1d")

        await ctx.race("first", ctx.scope("branch", branch), ctx.wait_for_signal("close", CLOSE))
        return await next_signal(ctx, B)

    await app.run_until("main.first@1.branch@1.ready@1", code, A, B, CLOSE)
    await send(app, b=7, a=0)
    async with app.serve(code, A, B, CLOSE):
        await event(app.execution, "StepAdded", "main.first@1.branch@1.day@1")
        await send(app, close=0)
        assert await app.execution.result() == 7
