"""The signals that are listed when the end stops the consumer of a queue that several listeners fill."""

import asyncio
from itertools import chain, repeat

import pytest
from function_support import event, unhandled
from test_function_listeners import CLOSE, on
from test_function_signals import A, B, C
from test_function_unhandled_signals import with_background


class Transfers:
    """The signals `a` and `b` are items, and each has a debit and a credit. The signal `c` is a permit."""

    def __init__(self, ctx, source):
        self.ctx, self.source = ctx, source
        self.items, self.permits, self.changed = asyncio.Queue(), asyncio.Queue(), asyncio.Event()
        self.listen(A, self.items)
        self.listen(B, self.items)

    def listen(self, signal, queue):
        on(self.ctx, signal, lambda it: (queue.put_nowait(it), self.changed.set()))

    async def until(self, condition):
        while not condition():
            self.changed.clear()
            await self.changed.wait()

    async def take(self, queue):
        if self.source == "event":
            await self.until(queue.qsize)
        return await queue.get()

    async def consume(self, between):
        while True:
            cents = await self.take(self.items)
            await self.ctx.step("debit", abs, cents)
            await between()
            await self.ctx.step("credit", abs, cents)


def next_item(it):
    return it.consume(lambda: it.until(it.items.qsize))


def permit(it):
    it.listen(C, it.permits)
    return it.consume(lambda: it.take(it.permits))


def approval(it):
    return it.consume(lambda: it.ctx.wait_for_signal("c", C))


async def gate(it):
    it.listen(C, it.permits)
    await it.take(it.permits)
    await it.consume(lambda: asyncio.sleep(0))


# Each move is a signal with its payload, or a step whose result the test waits for.
CASES = [
    (next_item, "a=1 b=2 debit@2", [1, 2]),
    (next_item, "a=1 debit@1 b=2 debit@2", [1, 2]),
    (permit, "a=1 debit@1 b=2", [1, 2]),
    (permit, "a=1 debit@1 c=9 credit@1 b=2 debit@2", [2]),
    (permit, "a=1 debit@1 b=2 c=9 debit@2", [1, 2, 9]),
    (permit, "a=1 debit@1 b=2 c=8 debit@2 c=9 credit@2", []),
    (approval, "a=1 debit@1 b=2 c=9 debit@2", [1, 2]),
    (approval, "a=1 debit@1 c=9 credit@1 b=2 debit@2", [2]),
    (approval, "a=1 debit@1 c=9 credit@1", []),
    (gate, "c=9 a=1 credit@1 b=2 credit@2", []),
]


@pytest.mark.parametrize(("source", "end"), [("queue", "return"), ("event", "continue"), ("event", "scope")])
@pytest.mark.parametrize(("consume", "moves", "listed"), CASES)
async def test_consumer_lists_the_signals_since_it_was_idle(app, either, consume, moves, listed, source, end):
    """With `a=1 b=2`, both signals precede the first debit, because no worker runs."""
    code = with_background(lambda ctx: consume(Transfers(ctx, source)), end=end)
    path = "main.body@1." if end == "scope" else "main."
    moves = moves.split()

    async def play(move):
        name, _, payload = move.partition("=")
        await (execution.signal(name, int(payload)) if payload else event(execution, "StepSucceeded", path + name))

    execution = await app.run_until(f"{path}on_b@1", code, A, B, C, CLOSE)
    while "=" in moves[0]:
        await play(moves.pop(0))
    async with app.serve(code, A, B, C, CLOSE, worker=either):
        for move in [*moves, "close=0"]:
            await play(move)
        await execution.result()
    # Outside the scope, the task that receives `close` is a listener like any other.
    assert await unhandled(execution) == ([0, *listed] if listed and end == "scope" else listed)


async def listed_after(app, worker, code, moves):
    """Each move is a signal with its payload, a step that the test waits for, or a function to call."""
    async with app.serve(code, A, B, C, CLOSE, worker=worker):
        execution = await app.start()
        for move in [*moves, "close=0"]:
            if callable(move):
                move()
            elif "=" in move:
                name, payload = move.split("=")
                await execution.signal(name, int(payload))
            else:
                await event(execution, "StepAdded", f"main.{move}")
        await execution.result()
    return await unhandled(execution)


@pytest.mark.parametrize("end", ["signal", "race"])
@pytest.mark.parametrize(
    ("moves", "listed"),
    [
        ("a=1 stuck@1 b=2 release on_b@2", [1, 2]),
        ("b=2 check@1 a=1 stuck@1 release on_b@2", [1, 2]),
        ("c=9 on_c@2 a=1 stuck@1", [1]),
        ("a=1 stuck@1 c=9 on_c@2", [1, 9]),
    ],
    ids=["checked after the wakeup", "checked during the wakeup", "earlier setting", "later setting"],
)
async def test_stopped_consumer_lists_the_signals_of_other_listeners(app, either, moves, listed, end):
    async def check(_):
        await is_released.wait()

    async def code(_, ctx):
        async def check_and_queue():
            while True:
                cents = await ctx.wait_for_signal("on_b", B)
                await ctx.step("check", check, cents)
                queue.put_nowait(cents)

        async def configure():
            while True:
                await ctx.publish("setting", await ctx.wait_for_signal("on_c", C))

        async def consume():
            while True:
                await ctx.publish("stuck", await queue.get())
                await asyncio.Event().wait()

        queue = asyncio.Queue()
        on(ctx, A, queue.put_nowait)
        for task in (check_and_queue, configure, consume):
            asyncio.create_task(task())
        close = ctx.wait_for_signal("close", CLOSE)
        await (ctx.race("end", close, ctx.sleep("day", "1d")) if end == "race" else close)

    is_released = asyncio.Event()
    moves = [is_released.set if it == "release" else it for it in moves.split()]
    assert await listed_after(app, either, code, moves) == listed


@pytest.mark.parametrize(("starter", "listed"), [("listener", [1]), ("event", [1, 9]), ("main", [])])
async def test_endless_poll_lists_a_setting_only_if_a_listener_has_woken_it(app, either, starter, listed):
    async def code(_, ctx):
        async def poll():
            if starter != "listener":
                await is_started.wait()
            for duration in chain([0.001] * 30, repeat("1d")):
                await ctx.sleep("pause", duration)

        async def configure():
            while True:
                await ctx.publish("setting", await ctx.wait_for_signal("on_c", C))

        is_started = asyncio.Event()
        asyncio.create_task(configure())
        if starter != "listener":
            asyncio.create_task(poll())
        if starter == "main":
            await ctx.wait_for_signal("start", A)
            is_started.set()
        else:
            on(ctx, A, lambda _: is_started.set() if starter == "event" else asyncio.create_task(poll()))
        await ctx.wait_for_signal("close", CLOSE)

    assert await listed_after(app, either, code, ["a=1", "pause@31", "c=9", "on_c@2"]) == listed


async def test_listener_that_the_main_code_has_enabled_lists_no_setting(app, either):
    async def code(_, ctx):
        async def listen():
            while True:
                await is_enabled.wait()
                await ctx.publish("booked", await ctx.wait_for_signal("on_b", B))

        async def configure():
            while True:
                await ctx.publish("setting", await ctx.wait_for_signal("on_c", C))

        is_enabled = asyncio.Event()
        asyncio.create_task(listen())
        asyncio.create_task(configure())
        await ctx.wait_for_signal("start", A)
        is_enabled.set()
        await ctx.wait_for_signal("close", CLOSE)

    assert await listed_after(app, either, code, ["a=1", "b=2", "on_b@2", "c=9", "on_c@2"]) == []
