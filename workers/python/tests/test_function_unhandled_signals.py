"""A signal that the code has received is never delivered again. If its handling may be unfinished, it is listed."""

import asyncio
from contextlib import suppress

import pytest
from function_support import event, unhandled
from orbit_sdk import api
from test_function_listeners import CLOSE, on, settle
from test_function_signals import A, B, C, first_of


async def run(app, code, signals, worker=None):
    """Sends the signals and `close` while no worker runs. Returns the result, and the payloads that are listed."""
    await app.run_until("main.close@1", code, A, B, C, CLOSE)
    for name, payload in [*signals, ("close", 0)]:
        await app.execution.signal(name, payload)
    return await app.resume(code, A, B, C, CLOSE, worker=worker), await unhandled(app.execution)


@pytest.mark.parametrize("declined", [[500], list(range(500, 620))], ids=["one", "many"])
async def test_signal_that_a_listener_has_declined_is_not_billed_in_the_next_run(app, declined):
    async def code(bills, ctx):
        spent, frozen = [], []
        on(ctx, B, lambda cents: frozen or spent.append(cents))
        on(ctx, A, frozen.append)
        if ctx.run == 2:
            await settle(ctx)
            return [*bills, sum(spent)]
        await ctx.wait_for_signal("close", CLOSE)
        ctx.continue_as_new(lambda: [sum(spent)])

    assert await run(app, code, [("b", 10), ("a", 0), *(("b", it) for it in declined)]) == ([10, 0], declined)


def job(ctx):
    return ctx.wait_for_signal("job", B)


async def job_of_race(ctx):
    return (await ctx.race("next", job(ctx), ctx.sleep("day", "1d"))).value


async def job_of_native_race(ctx):
    tasks = [asyncio.create_task(it) for it in (job(ctx), asyncio.Event().wait())]
    done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    return done.pop().result()


JOBS = {
    "wait": job,
    "timeout": lambda ctx: asyncio.wait_for(job(ctx), 3600),
    "race": job_of_race,
    "native race": job_of_native_race,
    "scope": lambda ctx: ctx.scope("next", lambda: job(ctx)),
}


async def poll(ctx):
    while True:
        await ctx.sleep("pause", 0.001)


OBSTACLES = {
    "poll": poll,
    "event": lambda _: asyncio.Event().wait(),
    "lock": lambda _: asyncio.Semaphore(0).acquire(),
    "queue": lambda _: asyncio.Queue().get(),
    "timeout": lambda _: asyncio.wait_for(asyncio.Event().wait(), 3600),
}


def with_background(*tasks, end="return"):
    """A function that starts each of these with `ctx`, and ends at the signal `close`."""

    async def code(_, ctx):
        async def body():
            for task in tasks:
                asyncio.create_task(task(ctx))
            await closed.wait()

        async def close():
            await ctx.wait_for_signal("close", CLOSE)
            closed.set()

        if ctx.run == 1:
            closed = asyncio.Event()
            await asyncio.gather(close(), ctx.scope("body", body) if end == "scope" else body())
            if end == "continue":
                ctx.continue_as_new(None)

    return code


@pytest.mark.parametrize(
    ("take", "obstacle", "end"),
    [(it, "event", "return") for it in JOBS]
    + [("wait", it, "continue") for it in OBSTACLES]
    + [("wait", "event", "scope")],
)
async def test_signal_of_a_stopped_handler_is_listed(app, either, take, obstacle, end):
    async def listen(ctx):
        while True:
            if await JOBS[take](ctx) == 7:
                await OBSTACLES[obstacle](ctx)
            await ctx.publish("done", True)

    assert await run(app, with_background(listen, end=end), [("b", 6), ("b", 7)], either) == (None, [7])


async def test_node_shows_an_unhandled_signal_as_an_open_item(app):
    async def listen(ctx):
        await job(ctx)
        await asyncio.Event().wait()

    await run(app, with_background(listen), [("b", 7)])
    effects = await app.client.stub.GetEffects(api.GetEffectsRequest(execution_id=app.execution.id))
    assert [item.kind for item in effects.ledgers[0].open_items] == ["dropped_signal"]


@pytest.mark.parametrize("take", JOBS)
async def test_each_stopped_task_of_a_listener_is_listed(app, either, take):
    async def listen(ctx):
        async def handle(number):
            async with changed:
                changed.notify_all()
                await changed.wait_for(lambda: number == 8)
            await ctx.step("charge", abs, number)

        changed = asyncio.Condition()
        while True:
            asyncio.create_task(handle(await JOBS[take](ctx)))

    assert await run(app, with_background(listen), [("b", 6), ("b", 7), ("b", 8)], either) == (None, [6, 7])


@pytest.mark.parametrize("take", JOBS)
async def test_listener_that_is_back_at_its_wait_is_not_listed(app, take):
    async def listen(ctx):
        while True:
            await ctx.step("charge", app.bank.charge, await JOBS[take](ctx))

    assert await run(app, with_background(listen), [("b", 6), ("b", 7)]) == (None, [])


@pytest.mark.parametrize(
    ("source", "is_stuck", "listed"),
    [
        ("queue", False, []),
        ("timeout", False, []),
        ("event", False, []),
        ("queue", True, [6, 7]),
        ("event", True, [6, 7]),
    ],
)
async def test_consumer_is_listed_with_its_backlog_unless_it_is_idle(app, either, source, is_stuck, listed):
    async def serve(ctx):
        async def take():
            if source == "event":
                await filled.wait()
                filled.clear()
                return 0
            return await asyncio.wait_for(queue.get(), 3600 if source == "timeout" else None)

        queue, filled = asyncio.Queue(), asyncio.Event()
        on(ctx, B, lambda number: (queue.put_nowait(number), filled.set()))
        while True:
            await ctx.publish("item", await take())
            if is_stuck:
                await asyncio.Event().wait()

    assert await run(app, with_background(serve), [("b", 6), ("b", 7)], either) == (None, listed)


@pytest.mark.parametrize("is_awaited", [False, True])
@pytest.mark.parametrize(("has_acted", "listed"), [(True, []), (False, [7])])
async def test_cancelled_handler_is_listed_unless_it_has_acted(app, is_awaited, has_acted, listed):
    async def code(_, ctx):
        async def listen():
            await job(ctx)
            if has_acted:
                await ctx.publish("started", True)
            await OBSTACLES["timeout"](ctx)

        task = asyncio.create_task(listen())
        await ctx.wait_for_signal("close", CLOSE)
        task.cancel()
        if is_awaited:
            with suppress(asyncio.CancelledError):
                await task

    assert await run(app, code, [("b", 7)]) == (None, listed)


@pytest.mark.parametrize("take", JOBS)
async def test_loop_that_the_signal_of_the_main_code_has_started_is_not_listed(app, take):
    async def code(_, ctx):
        close = asyncio.create_task(ctx.wait_for_signal("close", CLOSE))
        await JOBS[take](ctx)
        asyncio.create_task(poll(ctx))
        asyncio.create_task(asyncio.Event().wait())
        await close
        await ctx.now()

    assert await run(app, code, [("b", 7)]) == (None, [])


def approval(ctx):
    return ctx.wait_for_signal("approval", A)


async def charge_if_approved(ctx):
    while True:
        cents = await job(ctx)
        await approval(ctx)
        await ctx.step("charge", abs, cents)


async def store_if_approved(ctx):
    approved = []
    while True:
        cents = await job_of_race(ctx)
        if await asyncio.wait_for(ctx.wait_for_signal("approval", A), 3600):
            approved.append(cents)
            await ctx.publish("approved", approved)


async def act_if_approved(ctx):
    while True:
        await job(ctx)
        await ctx.race("answer", approval(ctx), ctx.sleep("day", "1d"))
        await ctx.step("charge", abs, 1)


async def approve_in_a_scope(ctx):
    async def handle():
        await approval(ctx)
        await ctx.step("charge", abs, 1)

    while True:
        await job(ctx)
        await ctx.scope("handle", handle)


@pytest.mark.parametrize("end", ["return", "continue"])
@pytest.mark.parametrize(
    ("listen", "second_wait"),
    [
        (charge_if_approved, "approval@2"),
        (store_if_approved, "approval@2"),
        (act_if_approved, "answer@2.approval@1"),
        (approve_in_a_scope, "handle@2.approval@1"),
    ],
)
async def test_handler_that_waits_for_another_signal_is_listed(app, either, listen, second_wait, end):
    async with app.serve(with_background(listen, end=end), A, B, CLOSE, worker=either):
        execution = await app.start()
        for name, payload in [("b", 6), ("a", 1), ("b", 7)]:
            await execution.signal(name, payload)
        await event(execution, "StepAdded", f"main.{second_wait}")
        await execution.signal("close", 0)
        await execution.result()
    assert await unhandled(execution) == [7]


async def test_task_that_waits_for_another_signal_is_listed(app, either):
    async def listen(ctx):
        async def handle(cents):
            await approval(ctx)
            await ctx.step("charge", abs, cents)

        while True:
            asyncio.create_task(handle(await job(ctx)))

    assert await run(app, with_background(listen), [("b", 6), ("b", 7)], either) == (None, [6, 7])


async def test_all_signals_of_an_unfinished_round_are_listed(app):
    async def listen(ctx):
        while True:
            cents = await job(ctx) + await approval(ctx)
            await ctx.wait_for_signal("release", C)
            await ctx.step("charge", abs, cents)

    assert await run(app, with_background(listen), [("b", 7), ("a", 1)]) == (None, [1, 7])


async def alternate(ctx):
    state = {}
    while True:
        reason = await ctx.wait_for_signal("pause", B)
        state["paused"] = reason
        await ctx.publish("paused", True)
        await ctx.wait_for_signal("resume", A)
        state["paused"] = None
        await ctx.publish("paused", False)


async def dispatch(ctx):
    while True:
        first = await ctx.race("next", job(ctx), approval(ctx))
        await ctx.step("charge", abs, first.value)


async def dispatch_natively(ctx):
    while True:
        await ctx.step("charge", abs, await first_of([job(ctx), approval(ctx)]))


async def listen_after_start(ctx):
    await job(ctx)
    while True:
        await ctx.step("charge", abs, await approval(ctx))


@pytest.mark.parametrize("signals", ["b", "ba", "bab"])
@pytest.mark.parametrize("listen", [alternate, dispatch, dispatch_natively, listen_after_start])
async def test_idle_listener_of_several_signals_is_not_listed(app, listen, signals):
    is_without_effect = listen is listen_after_start and signals == "b"
    assert await run(app, with_background(listen), [(it, 7) for it in signals]) == (None, [7] * is_without_effect)


async def test_handler_that_has_got_its_approval_is_not_listed(app, either):
    assert await run(app, with_background(charge_if_approved), [("b", 7), ("a", 1)], either) == (None, [])


@pytest.mark.parametrize("has_rival", [False, True], ids=["at the end", "for a later wait"])
async def test_signal_that_a_loser_gives_back_is_not_listed(app, either, has_rival):
    async def code(first, ctx):
        async def take(signal):
            return await ctx.wait_for_signal(signal.name, signal)

        if ctx.run == 2:
            return [first, await take(B)]
        tasks = [asyncio.create_task(take(it)) for it in (A, B)]
        done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        await ctx.wait_for_signal("close", CLOSE)
        if has_rival:
            await ctx.wait_for_signal("again", B)
        ctx.continue_as_new(done.pop().result())

    await app.run_until("main.b@1", code, A, B, CLOSE)
    for name, payload in [("a", 1), ("b", 7), ("b", 8), ("close", 0)]:
        await app.execution.signal(name, payload)
    assert await app.resume(code, A, B, CLOSE, worker=either) == [1, 8 if has_rival else 7]
    assert await unhandled(app.execution) == []
