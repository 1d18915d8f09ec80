"""If a loop is stopped at a step, a publish does not show that a stored signal is handled, whatever holds that signal."""

import asyncio
from collections import defaultdict, deque
from contextlib import suppress
from dataclasses import dataclass

import pytest
from test_function_signals import A, B, C
from test_function_stopped_consumers import END, listed_after

# An item that has come with the function's input.
FIRST = 100


def per_tenant(work):
    async def consume():
        while any(queues.values()):
            for queue in list(queues.values()):
                if queue:
                    await work(queue.popleft())

    queues = defaultdict(deque, old=deque([FIRST]))
    return lambda cents: queues["new"].append(cents), consume


def per_tenant_key(work):
    async def consume():
        while any(queues.values()):
            for tenant in sorted(queues):
                if queues[tenant]:
                    await work(queues[tenant].popleft())

    queues = defaultdict(deque, old=deque([FIRST]))
    return lambda cents: queues["new"].append(cents), consume


def iterator(work):
    class Inbox:
        def __init__(self):
            self.queue = asyncio.Queue()

        def __aiter__(self):
            return self

        async def __anext__(self):
            return await self.queue.get()

    async def consume():
        async for cents in inbox:
            await work(cents)

    inbox = Inbox()
    inbox.queue.put_nowait(FIRST)
    return inbox.queue.put_nowait, consume


def replaced_slot(work):
    @dataclass(slots=True)
    class State:
        items: list

    def put(cents):
        state.items = [*state.items, cents]

    async def consume():
        while state.items:
            await work(state.items.pop(0))

    state = State([FIRST])
    return put, consume


def status_field(work):
    async def consume():
        while job := next((it for it in jobs if not it["done"]), None):
            await work(job["cents"])
            job["done"] = True

    jobs = [{"cents": FIRST, "done": False}]
    return lambda cents: jobs.append({"cents": cents, "done": False}), consume


def seen_set(work):
    async def consume():
        while rest := [it for it in items if it not in seen]:
            for cents in rest:
                await work(cents)
                seen.add(cents)

    items, seen = [FIRST], set()
    return items.append, consume


def counter(work):
    def put(_):
        nonlocal count
        count += 1

    async def consume():
        nonlocal count
        while count:
            count -= 1
            await work(1)

    count = 1
    return put, consume


def listen(it, put, acknowledge=None):
    async def run():
        while True:
            put(cents := await it.wait(A))
            await (acknowledge(cents) if acknowledge else it.ctx.publish("accepted", cents))

    asyncio.create_task(run())


def beside(form, end="return"):
    async def code(it, ctx):
        if ctx.run > 1:
            return
        put, consume = form(it.transfer)
        listen(it, put)
        if end == "lost race":
            await ctx.race("race", ctx.scope("block", consume), it.wait(END))
            return
        consumer = asyncio.create_task(consume())
        await it.wait(END)
        if end == "continue":
            ctx.continue_as_new(None)
        elif end == "timeout":
            with suppress(TimeoutError):
                await asyncio.wait_for(consumer, 0.001)
        elif end == "cancel":
            consumer.cancel()
            await asyncio.gather(consumer, return_exceptions=True)
            await ctx.step("close", abs, 1)

    return code


@pytest.mark.parametrize("form", [per_tenant, per_tenant_key, iterator, replaced_slot, status_field, seen_set, counter])
async def test_published_signals_in_any_queue_are_listed(app, either, form):
    assert await listed_after(app, either, beside(form), "c@1 a=1 a=2 a=3 a@4 end=0") == [1, 2, 3]


@pytest.mark.parametrize("form", [status_field, counter])
@pytest.mark.parametrize(
    ("moves", "listed"),
    [("c=9 c@2", [1, 2, 3]), ("c=9 c=9 c@3", [2, 3]), ("c=9 c=9 c=9 c@4", [3])],
    ids=["first", "second", "last"],
)
async def test_item_in_progress_is_listed_and_finished_ones_are_not(app, either, form, moves, listed):
    assert await listed_after(app, either, beside(form), f"c@1 a=1 a=2 a=3 a@4 {moves} end=0") == listed


@pytest.mark.parametrize("end", ["continue", "cancel", "timeout", "lost race"])
async def test_each_way_of_stopping_the_loop_lists_its_queue(app, either, end):
    block = "race@1.block@1." if end == "lost race" else ""
    assert await listed_after(app, either, beside(status_field, end), f"{block}c@1 a=1 a=2 a@3 end=0") == [1, 2]


async def test_update_of_attributes_is_no_evidence(app, either):
    async def code(it, ctx):
        put, consume = status_field(it.transfer)
        listen(it, put, lambda cents: ctx.set_attributes("seen", {"newest": cents}))
        asyncio.create_task(consume())
        await it.wait(END)

    attributes = {"newest": {"type": "number", "mutable": True}}
    assert await listed_after(app, either, code, "c@1 a=1 a=2 a@3 end=0", attributes=attributes) == [1, 2]


async def test_signals_that_arrive_after_the_cancel_of_a_known_consumer_are_listed(app, either):
    async def code(it, _):
        listen(it, it.queue.put_nowait)
        consumer = asyncio.create_task(it.consume())
        await it.wait(B)
        consumer.cancel()
        await it.wait(END)

    assert await listed_after(app, either, code, "a=1 c@1 b=0 end@1 a=2 a@3 end=0") == [1, 2]


async def test_loop_behind_a_signal_lists_its_queue(app, either):
    async def code(it, _):
        async def run():
            await it.wait(B)
            await consume()

        put, consume = status_field(it.transfer)
        listen(it, put)
        asyncio.create_task(run())
        await it.wait(END)

    assert await listed_after(app, either, code, "b=9 c@1 a=1 a=2 a@3 end=0") == [1, 2, 9]


async def test_listener_that_is_cancelled_in_a_sleep_is_no_consumer(app, either):
    async def code(it, ctx):
        async def throttled():
            while True:
                await ctx.step("audit", abs, await it.wait(B))
                await ctx.sleep("pause", "1d")

        listen(it, [].append)
        other = asyncio.create_task(throttled())
        await it.wait(END)
        other.cancel()

    assert await listed_after(app, either, code, "b=9 pause@1 a=1 a=2 a@3 end=0") == []


async def test_loop_that_waits_for_a_semaphore_lists_its_queue(app, either):
    async def code(it, _):
        async def start(cents):
            await permits.acquire()
            asyncio.create_task(it.transfer(cents)).add_done_callback(lambda _: permits.release())

        permits = asyncio.Semaphore()
        put, consume = status_field(start)
        put(FIRST)
        listen(it, put)
        asyncio.create_task(consume())
        await it.wait(END)

    assert await listed_after(app, either, code, "c@1 a=1 a=2 a@3 end=0") == [1, 2]


async def test_signals_in_the_input_of_the_stopped_step_are_listed(app, either):
    async def code(it, ctx):
        async def flush():
            while True:
                await ctx.sleep("pause", 0.001)
                await ctx.step("send", hold, sum(items))

        async def hold(_):
            await asyncio.Event().wait()

        items = []
        listen(it, items.append)
        await it.wait(B)
        asyncio.create_task(flush())
        await it.wait(END)

    assert await listed_after(app, either, code, "a=1 a=2 a@3 b=0 send@1 end=0") == [1, 2]


@pytest.mark.parametrize(("moves", "listed"), [("", [1, 2, 3]), ("c=9 c@2", [1, 2, 3]), ("c=9 c=9 c@3", [2, 3])])
async def test_queue_that_a_body_of_the_loop_can_reach_is_listed(app, either, moves, listed):
    class Mailer:
        def __init__(self, it):
            self.it, self.jobs = it, [{"cents": FIRST, "done": False}]

        def send(self):
            return len(self.jobs)

        async def listen(self):
            while True:
                self.jobs.append({"cents": await self.it.wait(A), "done": False})

        async def consume(self):
            while job := next((it for it in self.jobs if not it["done"]), None):
                await self.it.ctx.step("send", self.send)
                await self.it.wait(C)
                job["done"] = True

    async def code(it, _):
        mailer = Mailer(it)
        asyncio.create_task(mailer.listen())
        await it.wait(B)
        asyncio.create_task(mailer.consume())
        await it.wait(END)

    assert await listed_after(app, either, code, f"a=1 a=2 a=3 a@4 b=0 c@1 {moves} end=0") == listed


@pytest.mark.parametrize(
    ("moves", "listed"),
    [("a=1 a=2 a@3 b=0 pause@1", []), ("a=1 a@2 b=0 pause@1 a=2 a@3", [2])],
    ids=["used", "unused"],
)
async def test_heartbeat_lists_only_the_settings_that_no_step_has_used(app, either, moves, listed):
    async def code(it, ctx):
        async def beat():
            while True:
                await ctx.step("beat", abs, settings["level"])
                await ctx.sleep("pause", "1d")

        settings = {"level": 0}
        listen(it, lambda level: settings.update(level=level))
        await it.wait(B)
        asyncio.create_task(beat())
        await it.wait(END)

    assert await listed_after(app, either, code, f"{moves} end=0") == listed


@pytest.mark.parametrize("other", ["reminder", "listener", "heartbeat"])
async def test_publish_still_handles_a_signal(app, either, other):
    """Beside a heartbeat, only if the listener stores nothing."""

    async def code(it, ctx):
        async def reminder():
            await ctx.sleep("pause", "1d")
            await ctx.step("remind", abs, 1)

        async def listener():
            while True:
                await ctx.step("audit", abs, await ctx.wait_for_signal("pause", B))

        async def heartbeat():
            while True:
                await reminder()

        async def echo():
            while True:
                await ctx.publish("accepted", await ctx.wait_for_signal("a", A))

        if other == "heartbeat":
            asyncio.create_task(echo())
        else:
            listen(it, [].append)
        asyncio.create_task({"reminder": reminder, "listener": listener, "heartbeat": heartbeat}[other]())
        await it.wait(END)

    assert await listed_after(app, either, code, "pause@1 a=1 a=2 a@3 end=0") == []
