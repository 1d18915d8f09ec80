"""A signal that the code of a changing block has received does not arrive again, however the block is stopped."""

import asyncio
from contextlib import suppress

import pytest
from function_support import event
from orbit_sdk import ExecutionFailed, Failure, SyncClient, api
from test_function_changing_branches import Cart
from test_function_signals import A, B, park, send
from test_function_signals import C as UNUSED

TAKES = {
    "wait": lambda ctx: ctx.wait_for_signal("add", A),
    "task": lambda ctx: asyncio.create_task(ctx.wait_for_signal("add", A)),
    "race": lambda ctx: value_of(ctx.race("next", ctx.wait_for_signal("add", A), ctx.wait_for_signal("c", UNUSED))),
    "race of scopes": lambda ctx: value_of(ctx.race("next", TAKES["scope"](ctx), ctx.sleep("week", "7d"))),
    "scope": lambda ctx: ctx.scope("fetch", lambda: ctx.wait_for_signal("add", A)),
}


async def value_of(race):
    return (await race).value


async def cancel(ctx, block):
    task = asyncio.create_task(block)
    await ctx.wait_for_signal("end", B)
    task.cancel()
    with suppress(asyncio.CancelledError):
        await task


async def lose(ctx, block):
    await ctx.race("period", block, ctx.wait_for_signal("end", B))


async def open_items(app):
    effects = await app.client.stub.GetEffects(api.GetEffectsRequest(execution_id=app.execution.id))
    return sum(len(it.open_items) for it in effects.ledgers)


def program(take, stop, use="store"):
    async def code(_, ctx):
        async def store():
            cart.deposit(await TAKES[take](ctx))
            await ctx.sleep("cooling_off", "1d")

        async def postpone():
            cents = await TAKES[take](ctx)
            await ctx.sleep("cooling_off", "1d")
            cart.deposit(cents)

        async def leave_unread():
            cart.deposit(0)
            asyncio.ensure_future(TAKES[take](ctx))
            await ctx.wait_for_signal("never", UNUSED)

        cart = Cart()
        body = {"store": store, "postpone": postpone, "unread": leave_unread}[use]
        await stop(ctx, ctx.scope("fill", body))
        return [cart.total, await ctx.wait_for_signal("later", A)]

    return code


async def run_step_by_step(app, code, stop, worker):
    async with app.serve(code, A, B, UNUSED, worker=worker):
        app.execution = await app.start()
        await send(app, a=100)
        await event(app.execution, "StepAdded", f"main{'.period@1' * (stop is lose)}.fill@1.cooling_off@1")
        await send(app, b=0, a=1)
        return await app.execution.result()


@pytest.mark.parametrize("stop", [cancel, lose])
@pytest.mark.parametrize("take", TAKES)
async def test_stored_signal_counts_as_handled(app, either, take, stop):
    assert await run_step_by_step(app, program(take, stop), stop, either) == [100, 1]
    assert await open_items(app) == 0


@pytest.mark.parametrize(("take", "stop"), [("wait", cancel), ("wait", lose), ("race", lose)])
async def test_signal_that_the_block_has_yet_to_store_is_an_open_item(app, take, stop):
    assert await run_step_by_step(app, program(take, stop, "postpone"), stop, None) == [0, 1]
    assert await open_items(app) == 1


@pytest.mark.parametrize("stop", [cancel, lose])
async def test_signal_of_a_harmless_block_goes_back(app, stop):
    async def code(_, ctx):
        async def ignore():
            await TAKES["race"](ctx)
            await ctx.sleep("cooling_off", "1d")

        await stop(ctx, ctx.scope("fill", ignore))
        return await ctx.wait_for_signal("later", A)

    assert await run_step_by_step(app, code, stop, None) == 100


@pytest.mark.parametrize("take", ["wait", "task"])
async def test_signal_that_a_changing_block_has_not_read_goes_back(app, either, take):
    await park(app, code := program(take, cancel, "unread"), UNUSED)
    await send(app, a=100, b=0)
    assert await app.resume(code, A, B, UNUSED, worker=either) == [0, 100]


@pytest.mark.parametrize("take", TAKES)
async def test_branch_that_loses_while_no_worker_runs_gets_no_signal_twice(app, either, take):
    await park(app, code := program(take, lose), UNUSED)
    await send(app, a=100, b=0)
    await send(app, a=1)
    assert await app.resume(code, A, B, UNUSED, worker=either) in ([0, 100], [100, 1])


async def test_branch_that_loses_just_after_storing_is_replayed_without_the_signal(app):
    async def code(_, ctx):
        async def fill():
            items.append(await TAKES["race of scopes"](ctx))
            if not closed:
                closed.append(client.execution(app.execution.id).signal("b", 0))
            await ctx.sleep("cooling_off", "1d")

        items = []
        await lose(ctx, ctx.scope("fill", fill))
        return [*items, await ctx.wait_for_signal("later", A)]

    closed = []
    with SyncClient(app.address) as client:
        async with app.serve(code, A, B, UNUSED):
            app.execution = await app.start()
            await send(app, a=100)
            assert await app.execution.result() == [100]


@pytest.mark.parametrize("rest", ["return", "wait", "sleep"])
@pytest.mark.parametrize("is_cancelled", [True, False])
async def test_signal_that_ends_the_run_does_not_reach_the_next(app, either, rest, is_cancelled):
    async def code(before, ctx):
        async def fill():
            items.append(await ctx.wait_for_signal("add", A))
            stored.set()
            if rest != "return":
                await (ctx.wait_for_signal("add", A) if rest == "wait" else ctx.sleep("pause", 0.01))

        if ctx.run > 1:
            return [*before, await ctx.wait_for_signal("later", A)]
        items, stored = [], asyncio.Event()
        task = asyncio.create_task(ctx.scope("fill", fill))
        await stored.wait()
        if is_cancelled:
            task.cancel()
            with suppress(asyncio.CancelledError):
                await task
        ctx.continue_as_new(lambda: items[:1])

    await park(app, code)
    async with app.serve(code, A, B, worker=either):
        await send(app, a=100)
        async with asyncio.timeout(10):
            while (await app.execution.state())["run"] == 1:
                await asyncio.sleep(0.02)
        await send(app, a=1)
        assert await app.execution.result() == [100, 1]


async def test_cancel_of_a_block_that_has_returned_takes_nothing_back(app, either):
    async def code(_, ctx):
        async def fill():
            items.append(await ctx.wait_for_signal("add", A))
            stored.set()

        items, stored = [], asyncio.Event()
        task = asyncio.create_task(ctx.scope("fill", fill))
        await stored.wait()
        task.cancel()
        await ctx.sleep("pause", 0.05)
        return [*items, await ctx.wait_for_signal("later", A)]

    await park(app, code)
    await send(app, a=100)
    await send(app, a=1)
    assert await app.resume(code, A, B, worker=either) == [100, 1]


async def test_timeout_of_a_block_returns_no_stored_signal(app, either):
    async def limit(_, block):
        with suppress(TimeoutError):
            async with asyncio.timeout(0.5):
                await block

    assert await run_step_by_step(app, program("wait", limit), limit, either) == [100, 1]


@pytest.mark.parametrize("use", ["store", "postpone"])
async def test_redrive_retries_the_failure_that_has_stopped_the_block(app, use):
    def pay():
        if not redriven:
            raise Failure("DECLINED", retryable=False)

    async def pay_beside(ctx, block):
        task = asyncio.create_task(block)
        await ctx.wait_for_signal("end", B)
        try:
            await ctx.step("pay", pay)
        finally:
            task.cancel()
            await asyncio.wait([task])

    redriven = []
    code = program("wait", pay_beside, use)
    with pytest.raises(ExecutionFailed):
        await run_step_by_step(app, code, pay_beside, None)
    redriven.append(True)
    assert await app.redrive(code, A, B, UNUSED) in ([100, 1], [0, 100])
