"""Code that is behind gets signals and other results in the order in which they have arrived."""

import asyncio
from datetime import timedelta

import pytest
from function_support import event
from orbit_sdk import Task, api
from orbit_sdk._functions.check import check
from test_function_signals import A, B, first_of

REMOTE = Task("order.remote")


@pytest.fixture(params=[1000, 0], ids=["live", "replayed"])
def resume(app, request):
    return lambda code: app.resume(code, A, B, REMOTE, worker=app.worker(max_idle_functions=request.param))


async def leave(app, code, step=None):
    """Leaves an execution without a worker: once it has added this step, or before its first activation."""
    if step:
        return await app.run_until(step, code, A, B, REMOTE)
    await app.client.deploy(app.worker().function(app.name, uses=app.uses(A, B, REMOTE))(code))
    app.execution = await app.start()


async def send(app, names, first=1):
    for number, name in enumerate(names, first):
        await app.execution.signal(name, number)


async def open_items(app):
    effects = await app.client.stub.GetEffects(api.GetEffectsRequest(execution_id=app.execution.id))
    return [item.kind for item in effects.ledgers[0].open_items]


def listen(ctx, signal, seen, *, publishes=False):
    async def loop():
        while True:
            seen.append(await ctx.wait_for_signal(signal.name, signal))
            if publishes:
                await ctx.publish("seen", seen)

    asyncio.create_task(loop())


async def durable(ctx, *steps):
    return (await ctx.race("next", *steps)).value


async def native(_, *steps):
    return await first_of(steps)


@pytest.mark.parametrize("publishes", [False, True])
async def test_listener_gets_the_signals_before_a_timer(app, resume, publishes):
    async def code(_, ctx):
        listen(ctx, A, votes := [], publishes=publishes)
        await ctx.sleep("window", 2)
        return list(votes)

    await leave(app, code, "main.window@1")
    await send(app, "aaa")
    await event(app.execution, "StepSucceeded", "main.window@1")
    await send(app, "a", 4)
    assert await resume(code) == [1, 2, 3]


@pytest.mark.parametrize("form", ["listener", "scope", "task", "main_task", "queue"])
async def test_no_signal_overtakes_a_handler_that_reads_the_clock(app, resume, form):
    async def code(_, ctx):
        items = []

        async def handle(item):
            await ctx.now()
            items.append(item)

        async def loop():
            while True:
                handler = handle(await ctx.wait_for_signal("a", A))
                if form == "task":
                    asyncio.create_task(handler)
                else:
                    await handler

        async def fill(queue):
            while True:
                queue.put_nowait(await ctx.wait_for_signal("a", A))

        async def consume(queue):
            while True:
                await handle(await queue.get())

        if form == "queue":
            asyncio.create_task(consume(queue := asyncio.Queue()))
            asyncio.create_task(fill(queue))
            await ctx.wait_for_signal("b", B)
        elif form == "main_task":
            while (item := await durable(ctx, ctx.wait_for_signal("a", A), ctx.wait_for_signal("b", B))) < 4:
                asyncio.create_task(handle(item))
        else:
            asyncio.create_task(ctx.scope("listener", loop) if form == "scope" else loop())
            await ctx.wait_for_signal("b", B)
        return list(items)

    await leave(app, code)
    await send(app, "aaab")
    assert await resume(code) == [1, 2, 3]


@pytest.mark.parametrize("race", [durable, native])
async def test_only_timely_signals_win_against_a_deadline(app, resume, race):
    async def code(_, ctx):
        deadline, bids = await ctx.now() + timedelta(seconds=2), []
        clock = asyncio.create_task(ctx.sleep_until("clock", deadline))
        while bid := await race(ctx, ctx.wait_for_signal("bid", A), ctx.sleep_until("end", deadline)):
            bids.append(bid)
        await clock
        return bids

    await leave(app, code, "main.clock@1")
    await send(app, "aaa")
    await event(app.execution, "StepSucceeded", "main.clock@1")
    await send(app, "a", 4)
    assert await resume(code) == [1, 2, 3]


@pytest.mark.parametrize("step", ["main.b@1", None])
async def test_two_listeners_get_their_signals_in_order(app, resume, step):
    async def code(_, ctx):
        listen(ctx, A, seen := [])
        listen(ctx, B, seen)
        while len(seen) < 3:
            await ctx.sleep("check", 0.5)
        return seen

    await leave(app, code, step)
    await send(app, "aab")
    assert await resume(code) == [1, 2, 3]


async def with_listener(_, ctx):
    listen(ctx, A, items := [])
    await ctx.wait_for_signal("close", B)
    return list(items)


def with_close_first(race):
    async def code(_, ctx):
        items = []
        while item := await race(ctx, ctx.wait_for_signal("close", B), ctx.wait_for_signal("a", A)):
            items.append(item)
        return items

    return code


@pytest.mark.parametrize("has_started", [True, False])
@pytest.mark.parametrize(
    ("code", "step"),
    [
        (with_listener, "main.a@1"),
        (with_close_first(durable), "main.next@1.a@1"),
        (with_close_first(native), "main.a@1"),
    ],
)
async def test_close_overtakes_no_item(app, resume, code, step, has_started):
    await leave(app, code, step if has_started else None)
    await send(app, "aaa")
    await send(app, "ba", 0)
    assert await resume(code) == [1, 2, 3]


async def test_oldest_signal_wins_a_nested_race(app, resume):
    async def code(_, ctx):
        return await durable(
            ctx, ctx.scope("all", lambda: with_close_first(durable)(None, ctx)), ctx.sleep("day", "1d")
        )

    await leave(app, code)
    await send(app, "aaa")
    await send(app, "b", 0)
    assert await resume(code) == [1, 2, 3]


async def test_listener_gets_the_signals_before_the_result_of_a_task(app, resume):
    async def code(_, ctx):
        listen(ctx, A, seen := [])
        await ctx.call("remote", REMOTE, None)
        return list(seen)

    await leave(app, code, "main.remote@1")
    await send(app, "aaa")
    (worker := app.worker()).task(REMOTE.name)(lambda _: None)
    async with worker.running():
        await event(app.execution, "StepSucceeded", "main.remote@1")
    await send(app, "a", 4)
    assert await resume(code) == [1, 2, 3]


async def test_close_overtakes_no_wait_that_needs_a_further_request(app):
    async def code(_, ctx):
        close = asyncio.create_task(ctx.wait_for_signal("close", B))
        large = asyncio.gather(*(ctx.call("large", REMOTE, "x" * 600_000) for _ in range(2)))
        listen(ctx, A, items := [])
        await close
        large.cancel()
        return list(items)

    await leave(app, code)
    await send(app, "aaab")
    assert await app.resume(code, A, B, REMOTE) == [1, 2, 3]


async def test_signals_are_released_while_a_body_has_the_only_slot(app):
    async def code(_, ctx):
        body = asyncio.create_task(ctx.step("slow", is_done.wait))
        seen = [await ctx.wait_for_signal("a", A) for _ in range(3)]
        await asyncio.gather(ctx.step("queued", lambda: None), ctx.publish("seen", seen), body)
        return seen

    is_done = asyncio.Event()
    await leave(app, code)
    await send(app, "aaa")
    result = asyncio.create_task(app.resume(code, A, B, REMOTE, worker=app.worker(slots=1)))
    await event(app.execution, "StepAdded", "main.seen@1")
    is_done.set()
    assert await result == [1, 2, 3]


WAITS = {
    "plain": lambda ctx: ctx.wait_for_signal("a", A),
    "race": lambda ctx: durable(ctx, ctx.wait_for_signal("a", A), ctx.sleep("day", "1d")),
    "native": lambda ctx: native(ctx, ctx.wait_for_signal("a", A), ctx.sleep("day", "1d")),
    "scope": lambda ctx: ctx.scope("next", lambda: ctx.wait_for_signal("a", A)),
}


@pytest.mark.parametrize("wait", WAITS)
async def test_signals_that_a_slow_listener_leaves_are_listed(app, resume, wait):
    async def code(_, ctx):
        async def listen_slowly():
            while True:
                seen.append(await WAITS[wait](ctx))
                await ctx.step("count", is_over.wait)

        seen = []
        asyncio.create_task(listen_slowly())
        await ctx.sleep("window", 0.01)
        return seen

    is_over = asyncio.Event()
    await leave(app, code)
    await send(app, "aaa")
    result = asyncio.create_task(resume(code))
    await event(app.execution, "StepSucceeded", "main.window@1")
    is_over.set()
    assert await result == [1]
    assert await open_items(app) == ["dropped_signal"] * 2


async def test_check_replays_the_results_in_the_order_of_their_release(app):
    async def code(_, ctx):
        listen(ctx, A, items := [])
        await ctx.wait_for_signal("close", B)
        await ctx.call("count", REMOTE, len(items))

    await leave(app, code)
    await send(app, "aaab")
    async with app.serve(code, A, B, REMOTE):
        await event(app.execution, "StepAdded", "main.count@1")
    function = app.worker().function(app.name, uses=app.uses(A, B, REMOTE))(code)
    assert [it.reason async for it in check(app.client, [function])] == [""]


async def test_new_listener_does_not_wait_for_the_compensation_of_a_cancelled_step(app):
    async def hold():
        has_begun.set()
        await asyncio.Event().wait()

    async def code(_, ctx):
        held = asyncio.create_task(ctx.step("hold", hold, compensate=REMOTE))
        await ctx.wait_for_signal("go", B)
        held.cancel()
        listen(ctx, A, [], publishes=True)
        await ctx.wait_for_signal("close", B)

    has_begun = asyncio.Event()
    async with app.serve(code, A, B, REMOTE), asyncio.timeout(30):
        app.execution = await app.start()
        await has_begun.wait()
        await send(app, "ba")
        assert (await event(app.execution, "StepSucceeded", "main.seen@1"))["output"] == [2]
