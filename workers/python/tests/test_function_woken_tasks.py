"""The end of a function whose listeners wake other tasks through locks, queues and events."""

import asyncio

import pytest
from function_support import event, result
from test_function_listeners import CLOSE, on, resume_after
from test_function_signals import A, B, send


@pytest.mark.parametrize("new_lock", [asyncio.Lock, asyncio.Semaphore])
async def test_poll_that_has_waited_for_the_lock_of_a_handler_does_not_hold_the_end(app, new_lock):
    async def apply(_):
        await is_blocked.wait()

    async def code(_, ctx):
        async def listen():
            cents = await ctx.wait_for_signal("add", B)
            async with lock:
                is_held.append(True)
                await ctx.step("apply", apply, cents)

        async def poll():
            while not is_held:
                await ctx.sleep("warmup", 0.01)
            asyncio.create_task(ctx.publish("blocked", True))
            async with lock:
                await asyncio.gather(ctx.sleep("gap", "1d"))

        lock, is_held = new_lock(), []
        asyncio.create_task(listen())
        asyncio.create_task(poll())
        return await ctx.wait_for_signal("stop", A)

    is_blocked = asyncio.Event()
    async with app.serve(code, A, B):
        app.execution = await app.start()
        await send(app, b=5)
        await event(app.execution, "StepAdded", "main.blocked@1")
        is_blocked.set()
        await event(app.execution, "StepAdded", "main.gap@1")
        await send(app, a=1)
        assert await asyncio.wait_for(app.execution.result(), 10) == 1


@pytest.mark.parametrize("is_poll_first", [True, False])
async def test_return_stops_a_poll_that_gets_the_lock_in_the_same_turn(app, is_poll_first):
    async def apply(_):
        await is_blocked.wait()

    async def code(_, ctx):
        async def listen():
            cents = await ctx.wait_for_signal("add", B)
            async with lock:
                await ctx.step("apply", apply, cents)
                if not is_poll_first:
                    handled.set()
            handled.set()

        async def poll():
            while not lock.locked():
                await ctx.sleep("gap", 0.01)
            asyncio.create_task(ctx.publish("blocked", True))
            async with lock:
                await ctx.step("check", app.bank.charge, 1)

        lock, handled = asyncio.Lock(), asyncio.Event()
        asyncio.create_task(listen())
        asyncio.create_task(poll())
        await handled.wait()
        return "done"

    is_blocked = asyncio.Event()
    async with app.serve(code, B):
        app.execution = await app.start()
        await send(app, b=5)
        await event(app.execution, "StepAdded", "main.blocked@1")
        is_blocked.set()
        assert await result(app.execution) == "done"


async def test_end_waits_for_the_backlog_of_a_throttled_consumer(app):
    async def code(_, ctx):
        async def consume():
            while True:
                await ctx.step("charge", app.bank.charge, await queue.get())
                await ctx.sleep("throttle", 0.001)

        queue = asyncio.Queue()
        on(ctx, A, queue.put_nowait)
        on(ctx, B, queue.put_nowait)
        asyncio.create_task(consume())
        await ctx.wait_for_signal("close", CLOSE)

    await resume_after(app, code, [("a", 0), *(("b", it) for it in range(1, 40)), ("close", 0)])
    assert app.bank.calls == list(range(40))


async def test_end_waits_for_a_listener_that_has_caused_it_after_a_native_race(app):
    async def code(_, ctx):
        async def listen():
            (first,), _ = await asyncio.wait([asyncio.create_task(ctx.wait_for_signal("add", B))])
            done.set()
            await ctx.step("charge", app.bank.charge, first.result())
            await ctx.step("again", app.bank.charge, 6)

        done = asyncio.Event()
        asyncio.create_task(listen())
        await done.wait()

    await asyncio.wait_for(resume_after(app, code, [("b", 5)], "main.add@1"), 10)
    assert app.bank.calls == [5, 6]
