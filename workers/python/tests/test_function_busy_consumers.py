"""A consumer that has never waited for its queue lists the signals that it may hold, like one that a signal has woken."""

import asyncio
import heapq
from collections import deque
from contextlib import suppress
from dataclasses import dataclass

import pytest
from test_function_listeners import CLOSE
from test_function_signals import A, B, C
from test_function_stopped_consumers import (
    END,
    STOPS,
    Transfers,
    cancelled,
    listed_after,
    pipeline,
    raced,
    task_group,
    task_per_item,
)

# An item that has come with the function's input.
FIRST = 100


class Store(Transfers):
    """Has a consumer for each common kind of queue. The listener's step makes a signal look handled."""

    def __init__(self, ctx, first=()):
        super().__init__(ctx)
        self.items, self.line, self.by_id = [*first], deque(first), dict.fromkeys(first)
        self.changed, self.condition = asyncio.Event(), asyncio.Condition()
        for cents in first:
            self.queue.put_nowait(cents)

    def listen(self):
        async def listen():
            while True:
                cents = await self.wait(A)
                await self.ctx.step("audit", abs, cents)
                self.queue.put_nowait(cents)
                self.items.append(cents)
                self.line.append(cents)
                self.by_id[cents] = None
                self.changed.set()
                async with self.condition:
                    self.condition.notify_all()

        asyncio.create_task(listen())

    async def until(self, predicate):
        while not predicate():
            self.changed.clear()
            await self.changed.wait()

    async def next_of(self, items):
        await self.until(lambda: items)
        return items.pop(0)


async def list_and_event(it):
    while True:
        while not it.items:
            it.changed.clear()
            await it.changed.wait()
        await it.transfer(it.items.pop(0))


async def deque_and_condition(it):
    while True:
        async with it.condition:
            await it.condition.wait_for(lambda: it.line)
        await it.transfer(it.line.popleft())


async def through_a_helper(it):
    while True:
        await it.transfer(await it.next_of(it.items))


async def heap(it):
    while True:
        await it.until(lambda: it.items)
        await it.transfer(heapq.heappop(it.items))


async def dictionary(it):
    while True:
        await it.until(lambda: it.by_id)
        cents = next(iter(it.by_id))
        del it.by_id[cents]
        await it.transfer(cents)


async def swapped_batch(it):
    while True:
        await it.until(lambda: it.items)
        batch, it.items = it.items, []
        for cents in batch:
            await it.transfer(cents)


async def cursor(it):
    index = 0
    while True:
        while index == len(it.items):
            it.changed.clear()
            await it.changed.wait()
        await it.transfer(it.items[index])
        index += 1


async def for_loop(it):
    for cents in it.items:
        await it.transfer(cents)


async def poll(it):
    while True:
        while it.line:
            await it.transfer(it.line.popleft())
        await it.ctx.sleep("pause", "1d")


async def primed(it):
    cents = await it.queue.get()
    while cents is not None:
        await it.transfer(cents)
        cents = await it.queue.get()


async def raced_get(it):
    while True:
        (done,), _ = await asyncio.wait([asyncio.create_task(it.queue.get())])
        await it.transfer(done.result())


CONSUMERS = [
    *(Transfers.consume, list_and_event, deque_and_condition, through_a_helper, heap, dictionary),
    *(swapped_batch, cursor, for_loop, primed, raced_get),
]


def beside(consume, *, first=(FIRST,), end="return"):
    """Without `first`, the consumer starts at the signal `b`."""

    async def code(_, ctx):
        if ctx.run > 1:
            return
        it = Store(ctx, first)
        it.listen()
        if not first:
            await it.wait(B)
        consumer = asyncio.create_task(consume(it))
        await it.wait(END)
        if end == "continue":
            ctx.continue_as_new(None)
        elif end == "timeout":
            with suppress(TimeoutError):
                await asyncio.wait_for(consumer, 0.001)
        elif end != "return":
            consumer.cancel()
        if end == "cancel and go on":
            await ctx.sleep("rest", 0.001)

    return code


@pytest.mark.parametrize("consume", CONSUMERS)
@pytest.mark.parametrize(
    ("first", "moves", "listed"),
    [
        ([FIRST], "c@1 a=1 a=2 a@3", [1, 2]),
        ([FIRST], "c@1 a=1 a@2 c=9 c@2", [1]),
        ([FIRST], "c@1 a=1 a@2 c=9 c=9 credit@2", []),
        ([], "a=1 a=2 a@3 b=0 c@1", [1, 2]),
    ],
    ids=["in its first item", "in its last item", "idle", "started late"],
)
async def test_consumer_that_has_never_waited_lists_its_queue(app, either, consume, first, moves, listed):
    assert await listed_after(app, either, beside(consume, first=first), f"{moves} end=0") == listed


@pytest.mark.parametrize(("first", "moves"), [([FIRST], "c@1 a=1 a=2 a@3"), ([], "b=0 pause@1 a=1 a=2 a@3")])
async def test_poll_lists_the_signals_that_are_left_in_its_queue(app, either, first, moves):
    assert await listed_after(app, either, beside(poll, first=first), f"{moves} end=0") == [1, 2]


@pytest.mark.parametrize("consume", [Transfers.consume, list_and_event])
@pytest.mark.parametrize("end", ["continue", "cancel", "cancel and go on", "timeout"])
async def test_each_end_lists_the_queue(app, either, consume, end):
    assert await listed_after(app, either, beside(consume, end=end), "c@1 a=1 a=2 a@3 end=0") == [1, 2]


@pytest.mark.parametrize(("stop", "is_body"), [*((it, False) for it in STOPS), (cancelled, True), (raced, True)])
async def test_stopped_block_lists_the_queue(app, either, stop, is_body):
    async def code(_, ctx):
        async def body(end):
            asyncio.create_task(end() if is_body else list_and_event(it))
            await (list_and_event(it) if is_body else end())

        it = Store(ctx, [FIRST])
        it.listen()
        await stop(it, body)
        await ctx.wait_for_signal("close", CLOSE)

    assert await listed_after(app, either, code, f"{STOPS[stop]}.c@1 a=1 a=2 a@3 end=0 close@1 close=0") == [1, 2]


async def router(it):
    async def work():
        while True:
            await it.transfer(await second.get())

    second = asyncio.Queue()
    asyncio.create_task(work())
    while True:
        second.put_nowait(await it.queue.get())


@pytest.mark.parametrize(
    ("consume", "end"), [(pipeline, "return"), (router, "return"), (task_per_item, "return"), (task_group, "cancel")]
)
async def test_items_that_a_late_consumer_has_passed_on_are_listed(app, either, consume, end):
    code = beside(consume, first=(), end=end)
    assert await listed_after(app, either, code, "a=1 a=2 a@3 b=0 c@1 end=0") == [1, 2]


@pytest.mark.parametrize("moves", ["", "c=9 items@1#2.c@1"], ids=["first", "second"])
async def test_iterations_that_have_never_waited_list_their_queue(app, either, moves):
    async def consume(it):
        async def iteration(_):
            await it.transfer(await it.queue.get())

        await it.ctx.repeat("items", None, iteration)

    listed = await listed_after(app, either, beside(consume), f"items@1#1.c@1 a=1 a=2 a@3 {moves} end=0")
    assert [it for it in listed if it != 9] == [1, 2]


@pytest.mark.parametrize("is_own", [False, True], ids=["around the loop", "around an item"])
async def test_timeout_lists_the_queue_only_if_it_ends_the_loop(app, either, is_own):
    async def code(_, ctx):
        async def consume():
            while True:
                cents = await it.queue.get()
                with suppress(TimeoutError):
                    await asyncio.wait_for(it.wait(C), 0.001 if is_own else None)
                await ctx.publish("done", cents)

        it = Store(ctx)
        it.listen()
        await it.wait(B)
        if is_own:
            asyncio.create_task(consume())
        else:
            with suppress(TimeoutError):
                await asyncio.wait_for(consume(), 0.001)
        await it.wait(END)

    moves = f"a=1 a=2 a@3 b=0 {'done@2' if is_own else 'end@1'} end=0"
    assert await listed_after(app, either, code, moves) == ([] if is_own else [1, 2])


@pytest.mark.parametrize("permit", ["queue", "condition"])
@pytest.mark.parametrize("start", ["first", "late"])
@pytest.mark.parametrize("has_tasks", [False, True], ids=["in the loop", "task per item"])
async def test_item_that_waits_for_a_permit_is_listed(app, either, permit, start, has_tasks):
    async def code(_, ctx):
        async def grant():
            while True:
                await ctx.publish("granted", await it.wait(C))
                permits.put_nowait(None)
                async with it.condition:
                    it.condition.notify_all()

        async def transfer(cents):
            await ctx.step("debit", abs, cents)
            await ctx.publish("debited", cents)
            if permit == "condition":
                async with it.condition:
                    await it.condition.wait_for(permits.qsize)
            await permits.get()
            await ctx.step("credit", abs, cents)

        async def consume():
            while True:
                async with it.condition:
                    await it.condition.wait_for(lambda: it.line)
                if has_tasks:
                    asyncio.create_task(transfer(it.line.popleft()))
                else:
                    await transfer(it.line.popleft())

        it, permits = Store(ctx), asyncio.Queue()
        it.listen()
        asyncio.create_task(grant())
        if start == "late":
            await it.wait(B)
        asyncio.create_task(consume())
        await it.wait(END)

    moves = f"a=1 a@2 {'b=0' if start == 'late' else ''} debited@1 a=2 a@3 c=9 credit@1 debited@2 end=0"
    assert 2 in await listed_after(app, either, code, moves)


async def test_poll_that_has_emptied_its_queue_lists_nothing(app, either):
    async def flush(it):
        for pause in (0.001, "1d"):
            await it.ctx.step("check", abs, 1)
            while it.line:
                await it.ctx.step("send", abs, it.line.popleft())
            await it.ctx.sleep("pause", pause)

    assert await listed_after(app, either, beside(flush, first=()), "a=1 a=2 a@3 b=0 pause@2 end=0") == []


async def in_a_closure(listen, transfer):
    async def consume():
        nonlocal items
        while True:
            await transfer(items[0])
            items = items[1:]

    def add(cents):
        nonlocal items
        items = [*items, cents]

    items = [FIRST]
    await asyncio.gather(listen(add), consume())


async def in_a_variable(listen, transfer):
    async def consume():
        while True:
            await transfer(items.pop())

    async def replace():
        nonlocal items
        while True:
            cents = await received.get()
            items = [*items, cents]

    items, received = [FIRST], asyncio.Queue()
    await asyncio.gather(listen(received.put_nowait), replace(), consume())


async def in_a_dictionary(listen, transfer):
    async def consume(state):
        while True:
            await transfer(state["items"].pop(0))

    state = {"items": [FIRST]}
    await asyncio.gather(listen(state["items"].append), consume(state))


async def per_key(listen, transfer):
    async def consume(key):
        while True:
            await transfer(await queues[key].get())

    queues = [asyncio.Queue(), asyncio.Queue()]
    queues[1].put_nowait(FIRST)
    await asyncio.gather(listen(lambda cents: queues[1].put_nowait(cents)), consume(0), consume(1))


async def from_a_generator(listen, transfer):
    async def stream():
        while True:
            yield await queue.get()

    async def consume():
        async for cents in stream():
            await transfer(cents)

    queue = asyncio.Queue()
    queue.put_nowait(FIRST)
    await asyncio.gather(listen(queue.put_nowait), consume())


@dataclass(slots=True)
class Inbox:
    _entries: deque

    def put(self, cents):
        self._entries.append(cents)

    def take(self):
        return self._entries.popleft()


async def in_a_class(listen, transfer):
    async def consume():
        while True:
            await transfer(inbox.take())

    inbox = Inbox(deque([FIRST]))
    await asyncio.gather(listen(inbox.put), consume())


@pytest.mark.parametrize("run", [in_a_closure, in_a_variable, in_a_dictionary, per_key, from_a_generator, in_a_class])
async def test_queue_is_found_wherever_the_code_keeps_it(app, either, run):
    async def code(it, ctx):
        async def listen(put):
            while True:
                put(await ctx.step("audit", abs, await it.wait(A)))

        asyncio.create_task(run(listen, it.transfer))
        await it.wait(END)

    assert await listed_after(app, either, code, "c@1 a=1 a=2 a@3 end=0") == [1, 2]


async def heartbeat(it):
    while True:
        await it.ctx.publish("size", it.queue.qsize() + len(it.line))
        await it.ctx.sleep("pause", "1d")


async def reminder(it):
    while True:
        await it.ctx.step("remind", abs, sum(cents for cents in it.items) + len(it.items[-1:]))
        await it.ctx.sleep("pause", "1d")


async def poll_with_settings(it):
    while True:
        await it.ctx.sleep("pause", it.by_id.get("pause", "1d"))
        await it.ctx.step("check", abs, it.by_id[FIRST])


async def poll_with_its_own_list(it):
    pauses = ["1d", "1d"]
    while pauses:
        await it.ctx.sleep("pause", pauses.pop())
        await it.ctx.step("check", abs, len(it.items))


async def poll_with_subscribers(it):
    while True:
        await it.ctx.step("check", abs, 1)
        for cents in it.items:
            await it.ctx.step("notify", abs, cents)
        await it.ctx.sleep("pause", "1d")


async def expiry(it):
    await it.ctx.sleep("pause", "1d")
    it.items.clear()


async def listener_that_removes(it):
    while True:
        cents = await it.ctx.wait_for_signal("pause", B)
        await it.ctx.step("release", abs, cents)
        it.items.remove(cents)


@pytest.mark.parametrize(
    "other",
    [
        heartbeat,
        reminder,
        poll_with_settings,
        poll_with_its_own_list,
        poll_with_subscribers,
        expiry,
        listener_that_removes,
    ],
)
@pytest.mark.parametrize("end", ["return", "cancel"])
async def test_code_that_takes_no_items_lists_nothing(app, either, other, end):
    assert await listed_after(app, either, beside(other, end=end), "pause@1 a=1 a=2 a@3 end=0") == []
