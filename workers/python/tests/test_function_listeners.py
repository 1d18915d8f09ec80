"""Signals that background code has taken when its function ends, or after it has lost a race."""

import asyncio
from contextlib import suppress

import pytest
from function_support import event, unhandled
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
    assert (app.bank.calls, await unhandled(app.execution)) == ([5, -5], [])


async def test_end_waits_for_a_handler_that_is_woken_between_its_steps(app):
    async def code(_, ctx):
        async def listen():
            cents = await ctx.wait_for_signal("add", B)
            await ctx.now()
            await stopped.wait()
            await transfer(ctx, app.bank, cents)

        stopped = asyncio.Event()
        asyncio.create_task(listen())
        await ctx.wait_for_signal("stop", A)
        await settle(ctx)
        await ctx.wait_for_signal("close", CLOSE)
        stopped.set()

    await resume_after(app, code, [("b", 5), ("a", 0), ("close", 0)], "main.stop@1")
    assert (app.bank.calls, await unhandled(app.execution)) == ([5, -5], [])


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
    assert await unhandled(app.execution) == ([0] if starter == "listener" else [])


@pytest.mark.parametrize("carries", [False, True])
async def test_signal_that_only_sets_a_variable_is_in_the_input_or_listed(app, either, carries):
    async def code(earlier, ctx):
        async def listen():
            while True:
                seen.append(await ctx.wait_for_signal("add", B))

        if ctx.run == 2:
            return [*earlier, await next_signal(ctx, B)]
        seen = []
        asyncio.create_task(listen())
        await ctx.now()
        if seen:
            return "too early"
        await ctx.wait_for_signal("stop", A)
        ctx.continue_as_new(seen if carries else [])

    await app.run_until("main.stop@1", code, A, B)
    await send(app, b=1, a=0)
    await send(app, b=2)
    assert await app.resume(code, A, B, worker=either) == ([1, 2] if carries else [2])
    assert await unhandled(app.execution) == ([] if carries else [1])


def on(ctx, signal, handle):
    async def listen():
        while True:
            handle(await ctx.wait_for_signal(f"on_{signal.name}", signal))

    asyncio.create_task(listen())


async def settle(ctx):
    """Gives the listeners the time to receive the buffered signals."""
    await ctx.sleep("settle", 0.3)


async def resume_after(app, code, signals, step="main.close@1"):
    await app.run_until(step, code, A, B, CLOSE)
    for name, payload in signals:
        await app.execution.signal(name, payload)
    return await app.resume(code, A, B, CLOSE)


@pytest.mark.parametrize("signals", ["a5 b7", "b5 a7", "a5 b1", "b5 a1", "a1 b7", "a5 a1", "a5 a5", "a5 b5"])
@pytest.mark.parametrize("end", ["timer", "signal"])
async def test_overwritten_signal_is_not_listed_unless_the_next_has_the_same_payload(app, signals, end):
    async def code(earlier, ctx):
        def change(amount):
            amounts.append(amount)
            if len(amounts) == 3:
                changed.set()

        amounts, changed = [earlier or 1], asyncio.Event()
        on(ctx, A, change)
        on(ctx, B, change)
        if ctx.run == 2:
            await settle(ctx)
            return amounts
        await ctx.now()
        await ctx.step("charge", app.bank.charge, amounts[-1])
        close = asyncio.create_task(ctx.wait_for_signal("close", CLOSE))
        if end == "timer":
            await close
            await settle(ctx)
        else:
            await changed.wait()
        ctx.continue_as_new(amounts[-1])

    sent = [(it[0], int(it[1])) for it in signals.split()]
    assert await resume_after(app, code, [*sent, ("close", 0)]) == [sent[-1][1]]
    # Nothing tells an equal payload without an effect from a second amount that is lost.
    assert await unhandled(app.execution) == ([5] if (signals, end) == ("a5 a5", "timer") else [])


@pytest.mark.parametrize(
    ("is_alarming", "listed"), [(lambda beats: not beats, []), (lambda beats: len(beats) > 3, [1, 2, 3])]
)
async def test_counted_signals_are_listed_unless_their_count_has_an_effect(app, is_alarming, listed):
    async def code(_, ctx):
        beats = []
        on(ctx, B, beats.append)
        if ctx.run == 1:
            await ctx.wait_for_signal("close", CLOSE)
        await settle(ctx)
        if ctx.run == 2:
            return beats
        if is_alarming(beats):
            await ctx.step("alarm", app.bank.charge, 1)
        ctx.continue_as_new(None)

    assert await resume_after(app, code, [("b", 1), ("b", 2), ("b", 3), ("close", 0)]) == []
    assert await unhandled(app.execution) == listed


async def test_signal_that_a_closure_has_missed_is_listed(app):
    async def code(_, ctx):
        async def flush():
            await app.execution.signal("b", 1)

        items = []
        on(ctx, B, items.append)
        if ctx.run == 2:
            await settle(ctx)
            return items
        await ctx.wait_for_signal("close", CLOSE)
        await ctx.step("flush", flush)
        ctx.continue_as_new(None)

    assert await resume_after(app, code, [("close", 0)]) == []
    assert await unhandled(app.execution) == [1]


async def test_signal_that_waits_for_the_lock_of_a_poll_is_listed(app):
    async def code(_, ctx):
        async def check(_):
            await asyncio.sleep(60)

        async def poll():
            async with lock:
                await ctx.sleep("pause", 0.001)
                await ctx.step("check", check, 0)

        async def listen():
            cents = await ctx.wait_for_signal("add", B)
            async with lock:
                await transfer(ctx, app.bank, cents)

        if ctx.run == 2:
            return
        lock = asyncio.Lock()
        asyncio.create_task(poll())
        asyncio.create_task(listen())
        await ctx.wait_for_signal("stop", A)
        ctx.continue_as_new(None)

    async with app.serve(code, A, B):
        app.execution = await app.start()
        await event(app.execution, "StepAdded", "main.check@1")
        await send(app, b=5, a=0)
        await app.execution.result()
    assert await unhandled(app.execution) == [5]


@pytest.mark.parametrize("end", ["return", "continue"])
@pytest.mark.parametrize("moment", ["at once", "after a step", "after its own signal", "woken by the listener"])
async def test_end_waits_for_handlers_that_have_waited_for_a_lock(app, either, end, moment):
    async def code(_, ctx):
        async def handle(cents):
            await opened.wait()
            async with lock:
                await transfer(ctx, app.bank, cents)

        def spawn(cents):
            tasks.append(asyncio.create_task(handle(cents)))
            if len(tasks) == 2:
                busy.set()

        if ctx.run == 2:
            return
        lock, opened, busy, tasks = asyncio.Lock(), asyncio.Event(), asyncio.Event(), []
        async with lock:
            on(ctx, B, spawn)
            on(ctx, A, lambda _: opened.set())
            close = asyncio.create_task(ctx.wait_for_signal("close", CLOSE))
            await (busy.wait() if moment == "woken by the listener" else settle_after(close))
            if moment == "after its own signal":
                await ctx.wait_for_signal("again", CLOSE)
        if moment == "after a step":
            await ctx.now()
        if end == "continue":
            ctx.continue_as_new(None)

    async def settle_after(close):
        await close
        await asyncio.sleep(0.3)

    await app.run_until("main.close@1", code, A, B, CLOSE)
    await send(app, b=5, a=0, close=0)
    await send(app, b=6, close=0)
    await app.resume(code, A, B, CLOSE, worker=either)
    assert (app.bank.calls, await unhandled(app.execution)) == ([5, -5, 6, -6], [])


@pytest.mark.parametrize("is_busy", [False, True])
async def test_task_that_begins_at_the_end_is_refused_beside_a_listener(app, is_busy):
    async def code(_, ctx):
        if ctx.run == 2:
            return
        on(ctx, B, lambda cents: is_busy and asyncio.create_task(ctx.sleep("pause", 0.2)))
        await ctx.wait_for_signal("stop", A)
        asyncio.create_task(transfer(ctx, app.bank, 5))
        ctx.continue_as_new(None)

    await park(app, code)
    await send(app, b=5, a=0)
    async with app.serve(code, A, B):
        assert "is not awaited" in (await event(app.execution, "StepSuspended"))["error"]["message"]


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
