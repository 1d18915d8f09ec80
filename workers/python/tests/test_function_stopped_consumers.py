"""Each way of stopping a consumer lists the signals that it may hold, wherever its listeners are."""

import asyncio
from contextlib import suppress

import pytest
from function_support import event, result, unhandled
from orbit_sdk import Done, Failure, Signal, StepFailed
from test_function_listeners import CLOSE
from test_function_signals import A, B, C

END = Signal("end", int)
SIGNALS = (A, B, C, END, CLOSE)


class Transfers:
    """The signals `a` and `b` are items, and `c` is an approval. A listener's step makes a signal look handled."""

    def __init__(self, ctx):
        self.ctx, self.queue = ctx, asyncio.Queue()

    def listen(self):
        async def listen(signal):
            while True:
                cents = await self.wait(signal)
                await self.ctx.step("audit", abs, cents)
                self.queue.put_nowait(cents)

        for signal in (A, B):
            asyncio.create_task(listen(signal))

    def wait(self, signal):
        return self.ctx.wait_for_signal(signal.name, signal)

    async def transfer(self, cents):
        await self.ctx.step("debit", abs, cents)
        await self.wait(C)
        await self.ctx.step("credit", abs, cents)

    async def consume(self):
        while True:
            await self.transfer(await self.queue.get())


async def listed_after(app, worker, code, moves, **options):
    """Each move is a signal with its payload, or a step that the test waits for."""
    async with app.serve(function_of(code), *SIGNALS, worker=worker, **options):
        execution = app.execution = await app.start()
        for move in moves.split():
            name, _, payload = move.partition("=")
            await (execution.signal(name, int(payload)) if payload else event(execution, "StepAdded", f"main.{name}"))
        await result(execution)
    return await unhandled(execution)


def function_of(code):
    async def function(_, ctx):
        await code(Transfers(ctx), ctx)

    return function


async def returned(it, body):
    await it.ctx.scope("block", lambda: body(lambda: it.wait(END)))


async def iterated(it, body):
    async def iteration(_):
        return Done(await body(lambda: it.wait(END)))

    await it.ctx.repeat("block", None, iteration)


async def cancelled(it, body):
    task = asyncio.create_task(it.ctx.scope("block", lambda: body(asyncio.Event().wait)))
    await it.wait(END)
    task.cancel()


async def raced(it, body):
    await it.ctx.race("race", it.ctx.scope("block", lambda: body(asyncio.Event().wait)), it.wait(END))


async def failed(it, body):
    async def fail():
        await is_ended.wait()
        raise Failure("DECLINED")

    async def run():
        with suppress(StepFailed):
            await it.ctx.scope("block", lambda: body(fail))

    is_ended = asyncio.Event()
    task = asyncio.create_task(run())
    await it.wait(END)
    is_ended.set()
    await task


STOPS = {
    returned: "block@1",
    iterated: "block@1#1",
    cancelled: "block@1",
    raced: "race@1.block@1",
    failed: "block@1",
}


@pytest.mark.parametrize("is_idle", [False, True], ids=["in an item", "idle"])
@pytest.mark.parametrize("stop", STOPS)
async def test_consumer_in_a_stopped_block_lists_the_signals_of_outer_listeners(app, either, stop, is_idle):
    async def code(it, ctx):
        async def body(end):
            asyncio.create_task(consume())
            await end()

        async def consume():
            while True:
                cents = await it.queue.get()
                await (it.transfer(cents) if cents > 1 else ctx.publish("free", cents))

        it.listen()
        await stop(it, body)
        await ctx.wait_for_signal("close", CLOSE)

    block = STOPS[stop]
    items = "" if is_idle else f"a=2 {block}.c@1 b=3 b@2"
    moves = f"a=1 a@2 {block}.free@1 {items} end=0 close@1 close=0"
    assert await listed_after(app, either, code, moves) == ([] if is_idle else [2, 3])


async def test_block_that_returns_after_it_has_lost_a_race_lists_the_backlog(app):
    async def code(it, ctx):
        async def body():
            asyncio.create_task(it.consume())
            await it.wait(END)

        it.listen()
        await ctx.race("race", ctx.scope("block", body), it.wait(CLOSE))

    function = function_of(code)
    async with app.serve(function, *SIGNALS):
        app.execution = await app.start()
        await app.execution.signal("a", 1)
        await event(app.execution, "StepAdded", "main.race@1.block@1.c@1")
    for name in ("end", "close"):
        await app.execution.signal(name, 0)
    await app.resume(function, *SIGNALS)
    assert 1 in await unhandled(app.execution)


async def test_failure_of_the_function_lists_nothing_before_the_redrive(app, either):
    async def code(it, ctx):
        async def body():
            asyncio.create_task(it.consume())
            await it.wait(END)
            raise Failure("DECLINED")

        it.listen()
        await ctx.scope("block", body)

    with pytest.raises(Exception, match="DECLINED"):
        await listed_after(app, either, code, "a=1 block@1.c@1 end=0")
    assert await unhandled(app.execution) == []


async def test_end_of_a_scope_waits_for_the_step_of_its_consumer(app, either):
    async def code(it, ctx):
        async def consume():
            while True:
                cents = await it.queue.get()
                await ctx.step("debit", hold, cents)
                await ctx.step("credit", app.bank.charge, cents)

        async def body():
            asyncio.create_task(consume())
            await it.wait(END)
            is_released.set()

        it.listen()
        await ctx.scope("block", body)

    async def hold(_):
        await is_released.wait()

    is_released = asyncio.Event()
    assert await listed_after(app, either, code, "a=1 block@1.debit@1 end=0") == []
    assert app.bank.charges == [1]


async def test_outer_consumer_lists_the_signals_of_a_scope_that_has_returned(app, either):
    async def code(it, ctx):
        async def body():
            it.listen()
            await it.wait(END)

        asyncio.create_task(it.consume())
        await ctx.scope("block", body)
        await it.wait(CLOSE)

    listed = await listed_after(app, either, code, "a=1 c@1 b=2 block@1.b@2 end=0 close@1 close=0")
    assert [it for it in listed if it] == [1, 2]


async def test_signal_of_a_block_without_outer_writes_is_not_listed(app, either):
    async def code(it, ctx):
        it.listen()
        asyncio.create_task(it.consume())
        await ctx.scope("block", lambda: ctx.wait_for_signal("end", END))
        await it.wait(CLOSE)

    assert await listed_after(app, either, code, "a=1 c@1 end=0 close@1 close=0") == [1]


async def pipeline(it):
    async def pass_on():
        while True:
            second.put_nowait(await it.ctx.step("check", abs, await it.queue.get()))

    second = asyncio.Queue()
    asyncio.create_task(pass_on())
    while True:
        await it.transfer(await second.get())


async def task_per_item(it):
    while True:
        asyncio.create_task(it.transfer(await it.queue.get()))


async def task_group(it):
    async with asyncio.TaskGroup() as group:
        while True:
            group.create_task(it.transfer(await it.queue.get()))


@pytest.mark.parametrize(
    ("consume", "end"),
    [
        (pipeline, "return"),
        (task_per_item, "return"),
        (task_group, "cancel"),
        (Transfers.consume, "cancel"),
        (Transfers.consume, "cancel and go on"),
        (Transfers.consume, "timeout"),
        (Transfers.consume, "lost race"),
    ],
)
async def test_stopped_consumer_lists_its_backlog(app, either, consume, end):
    async def code(it, ctx):
        it.listen()
        consumer = asyncio.create_task(consume(it))
        if end == "lost race":
            await asyncio.wait([consumer, asyncio.create_task(it.wait(END))], return_when=asyncio.FIRST_COMPLETED)
            return
        await it.wait(END)
        if end == "timeout":
            with suppress(TimeoutError):
                await asyncio.wait_for(consumer, 0.001)
        elif end != "return":
            consumer.cancel()
        if end == "cancel and go on":
            await ctx.sleep("rest", 0.001)

    moves = "a=1 c@1 b=2 b@2 a=3 a@3 b=4 b@3 end=0"
    assert await listed_after(app, either, code, moves) == [1, 2, 3, 4]


async def test_iteration_that_finds_an_item_in_the_queue_is_a_consumer(app, either):
    async def code(it, ctx):
        async def iteration(_):
            await it.transfer(await it.queue.get())

        it.listen()
        asyncio.create_task(ctx.repeat("items", None, iteration))
        await it.wait(END)

    listed = await listed_after(app, either, code, "a=1 items@1#1.c@1 b=2 b@2 c=9 items@1#2.c@1 end=0")
    assert 2 in listed


async def test_cancel_of_a_consumer_that_has_not_yet_taken_its_item_lists_it(app, either):
    async def code(it, ctx):
        async def listen():
            cents = await ctx.step("audit", abs, await it.wait(A))
            it.queue.put_nowait(cents)
            consumer.cancel()

        consumer = asyncio.create_task(it.consume())
        await asyncio.create_task(listen())

    assert await listed_after(app, either, code, "a=1") == [1]


def own_timeout(it):
    return asyncio.wait_for(it.wait(C), 0.001)


def own_task(it):
    return asyncio.wait_for(asyncio.create_task(it.transfer(1)), 0.001)


def own_race(it):
    return it.ctx.race("race", it.ctx.scope("item", lambda: it.transfer(1)), it.ctx.sleep("limit", 0.001))


async def own_cancel(it):
    task = asyncio.create_task(it.transfer(1))
    await it.ctx.sleep("limit", 0.001)
    task.cancel()


@pytest.mark.parametrize("handle", [own_timeout, own_task, own_race, own_cancel])
async def test_consumer_that_gives_up_its_own_work_causes_no_item(app, either, handle):
    async def code(it, ctx):
        async def consume():
            while True:
                await it.queue.get()
                with suppress(TimeoutError):
                    await handle(it)
                await ctx.publish("done", True)
                it.queue.task_done()

        it.listen()
        consumer = asyncio.create_task(consume())
        await it.wait(END)
        await it.queue.join()
        consumer.cancel()

    assert await listed_after(app, either, code, "a=1 done@1 end=0") == []


@pytest.mark.parametrize(("moves", "listed"), [("", []), ("a=1 a@2", [1, 9])], ids=["alone", "with a listener"])
async def test_cancelled_consumer_of_the_main_code_lists_only_if_a_listener_has_queued(app, either, moves, listed):
    async def code(it, ctx):
        async def abort():
            await ctx.publish("reason", await it.wait(CLOSE))
            is_aborted.set()

        is_aborted = asyncio.Event()
        it.listen()
        asyncio.create_task(abort())
        consumer = asyncio.create_task(it.consume())
        for cents in range(await it.wait(END)):
            it.queue.put_nowait(cents)
        await is_aborted.wait()
        consumer.cancel()

    assert await listed_after(app, either, code, f"end=3 c@1 {moves} close=9") == listed


async def test_cancelled_reminder_that_a_listener_has_woken_causes_no_item(app, either):
    async def code(it, ctx):
        async def listen():
            await ctx.publish("order", await it.wait(A))
            is_ordered.set()

        async def remind():
            await is_ordered.wait()
            await ctx.sleep("grace", "1d")
            await ctx.step("remind", abs, 1)

        is_ordered = asyncio.Event()
        asyncio.create_task(listen())
        reminder = asyncio.create_task(remind())
        await it.wait(END)
        reminder.cancel()

    assert await listed_after(app, either, code, "a=1 grace@1 end=0") == []


@pytest.mark.parametrize("end", ["return", "continue"])
async def test_end_stops_a_consumer_that_waits_for_an_event_in_a_scope(app, either, end):
    async def code(it, ctx):
        async def item():
            await ctx.step("debit", abs, 1)
            await asyncio.Event().wait()

        async def consume():
            while True:
                await it.queue.get()
                await ctx.scope("item", item)

        if ctx.run == 1:
            it.listen()
            asyncio.create_task(consume())
            await it.wait(END)
            if end == "continue":
                ctx.continue_as_new(None)

    async with asyncio.timeout(30):
        assert await listed_after(app, either, code, "a=1 item@1.debit@1 b=2 b@2 end=0") == [1, 2]
