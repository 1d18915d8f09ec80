"""The signal of a losing branch goes back only if the branch cannot have changed outer state."""

import asyncio
import heapq
import logging
from collections import defaultdict
from contextvars import ContextVar
from dataclasses import dataclass, field
from functools import partial

import pytest
from function_support import event, unhandled
from orbit_sdk import api
from orbit_sdk._functions.outer_writes import may_write_outside
from test_function_signals import A, B, park

log = logging.getLogger(__name__)


@dataclass
class Cart:
    total: int = 0
    items: list[int] = field(default_factory=list)

    def deposit(self, cents):
        self.total += cents

    step = deposit

    async def approval(self, ctx):
        return await self.answer(ctx)

    async def answer(self, ctx):
        return await ctx.wait_for_signal("answer", A, key=self.total)


class Till(Cart):
    __call__ = Cart.deposit


def pay(cart, cents):
    cart.deposit(cents)


class Deposit:
    def __init__(self, cart):
        cart.deposit(1)


CART = ContextVar("cart")


def through_an_alias(cart):
    deposit = cart.deposit
    deposit(1)


def drain(numbers):
    for _ in numbers:
        break


def advance(machine):
    machine.step(1)


async def approval(ctx, cart):
    answer = await asyncio.wait_for(ctx.wait_for_signal("answer", A), 60)
    log.info("%s for %s", answer, cart)
    return answer


def changing(ctx, cart, items, done):
    deposit = cart.deposit
    handlers = {"pay": deposit}
    till = Till()
    numbers = iter(range(9))
    queue = asyncio.Queue()
    groups = defaultdict(list)
    task = asyncio.current_task() if ctx else None
    return {
        "method": lambda: cart.deposit(1),
        "method of a member": lambda: cart.items.sort(),
        "built-in method": lambda: items.pop(),
        "method of an item": lambda: items[0].deposit(1),
        "bound method": lambda: deposit(1),
        "callable": lambda: till(1),
        "table": lambda: handlers["pay"](1),
        "helper": lambda: pay(cart, 1),
        "method named like one of ctx": lambda: advance(cart),
        "partial": partial(pay, cart, 1),
        "default": lambda it=cart: it.deposit(1),
        "library": lambda: heapq.heappush(items, 1),
        "builtin": lambda: setattr(cart, "total", 1),
        "event": lambda: done.set(),
        "comprehension": lambda: [cart.deposit(it) for it in (1, 2)],
        "argument of an action": lambda: ctx.publish("total", pay(cart, 1)),
        "constructor": lambda: Deposit(cart),
        "unbound built-in method": lambda: list.append(items, 1),
        "unbound method of a library": lambda: asyncio.Queue.put_nowait(queue, 1),
        "reflection": lambda: getattr(cart, "DEPOSIT".lower())(1),
        "alias of a method": lambda: through_an_alias(cart),
        "iterator": lambda: drain(numbers),
        "missing key": lambda: groups[1],
        "context variable": lambda: CART.get().deposit(1),
        "cancel": lambda: task.cancel(),
    }


def harmless(ctx, cart, items, done):
    return {
        "wait": lambda: ctx.wait_for_signal("answer", A, timeout=cart.total),
        "helper": lambda: approval(ctx, cart),
        "method": lambda: cart.approval(ctx),
        "log": lambda: log.info("%s", len(items)),
        "event": lambda: done.wait(),
        "own object": lambda: Cart().deposit(cart.total),
        "step": lambda: ctx.step("pay", cart.deposit, items),
    }


@pytest.mark.parametrize(
    ("bodies", "name"), [(it, name) for it in (changing, harmless) for name in it(0, Cart(), 0, 0)]
)
async def test_body_counts_as_changing_unless_it_is_harmless(app, bodies, name):
    async def code(_, ctx):
        return may_write_outside(bodies(ctx, Cart(), [Cart()], asyncio.Event())[name])

    assert await app.run(code) is (bodies is changing)


@pytest.mark.parametrize(("deposit", "totals"), [("method", [100, 0]), ("helper", [100, 0]), (None, [0, 100])])
async def test_losing_branch_returns_its_signal_unless_it_has_deposited_it(app, either, deposit, totals):
    async def code(_, ctx):
        async def by_method():
            cart.deposit(await ctx.wait_for_signal("add", A))
            await ctx.sleep("cooling_off", "1d")

        async def by_helper():
            pay(cart, await ctx.wait_for_signal("add", A))
            await ctx.sleep("cooling_off", "1d")

        async def only_wait():
            log.info("%s for %s", await ctx.wait_for_signal("add", A), cart)
            await ctx.sleep("cooling_off", "1d")

        cart = Cart()
        fill = {"method": by_method, "helper": by_helper, None: only_wait}[deposit]
        await ctx.race("period", ctx.scope("fill", fill), ctx.wait_for_signal("end", B))
        return [cart.total, await ctx.wait_for_signal("later", A)]

    async with app.serve(code, A, B, worker=either):
        execution = await app.start()
        await execution.signal("a", 100)
        await event(execution, "StepAdded", "main.period@1.fill@1.cooling_off@1")
        await execution.signal("b", 0)
        await execution.signal("a", 0)
        assert await execution.result() == totals


async def test_signal_is_listed_if_its_losing_branch_only_may_have_stored_it(app):
    async def code(_, ctx):
        async def fill():
            text = str(await ctx.wait_for_signal("add", A))
            log.info("%s for %s", text.zfill(5), cart)
            await ctx.sleep("cooling_off", "1d")

        cart = Cart()
        await ctx.race("period", ctx.scope("fill", fill), ctx.wait_for_signal("end", B))

    async with app.serve(code, A, B):
        execution = await app.start()
        await execution.signal("a", 100)
        await event(execution, "StepAdded", "main.period@1.fill@1.cooling_off@1")
        await execution.signal("b", 0)
        await execution.result()
    effects = await app.client.stub.GetEffects(api.GetEffectsRequest(execution_id=execution.id))
    assert len(effects.ledgers[0].open_items) == 1


@pytest.mark.parametrize("block", ["scope", "race"])
async def test_signal_that_a_listeners_block_has_stored_does_not_reach_the_next_run(app, either, block):
    async def code(before, ctx):
        async def fill():
            cart.deposit(await ctx.wait_for_signal("add", A))
            deposited.set()
            await ctx.sleep("cooling_off", 0.01)

        async def listen():
            while True:
                step = ctx.scope("fill", fill)
                await (step if block == "scope" else ctx.race("turn", step, ctx.sleep("day", "1d")))

        if ctx.run > 1:
            return [before, await ctx.wait_for_signal("later", A)]
        cart, deposited = Cart(), asyncio.Event()
        asyncio.create_task(listen())
        await deposited.wait()
        ctx.continue_as_new(lambda: cart.total)

    await park(app, code)
    await app.execution.signal("a", 100)
    await app.execution.signal("a", 1)
    assert await app.resume(code, A, B, worker=either) == [100, 1]


async def take(ctx):
    return await ctx.wait_for_signal("item", A)


LOSERS = {
    "wait": lambda ctx: asyncio.create_task(ctx.wait_for_signal("item", A)),
    "helper": lambda ctx: asyncio.create_task(take(ctx)),
    "group": lambda ctx: asyncio.gather(ctx.wait_for_signal("item", A), asyncio.Event().wait()),
}


@pytest.mark.parametrize("early", [[], [1]], ids=["waiting", "with a signal"])
@pytest.mark.parametrize("loser", LOSERS)
async def test_loser_in_a_changing_branch_is_replaced_or_has_its_signal_listed(app, either, loser, early):
    lose = LOSERS[loser]

    async def code(_, ctx):
        items = []

        async def work():
            tasks = [lose(ctx), asyncio.create_task(ctx.sleep("round", 0.001))]
            await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
            await ctx.wait_for_signal("ready", B)
            items.append(await ctx.wait_for_signal("next", A))

        await ctx.race("block", ctx.scope("work", work), ctx.sleep("day", "1d"))
        return items

    async with app.serve(code, A, B, worker=either):
        execution = await app.start()
        await event(execution, "StepAdded", "main.block@1.work@1.ready@1")
        for payload in early:
            await execution.signal("a", payload)
        await execution.signal("b", 0)
        await event(execution, "StepAdded", "main.block@1.work@1.next@1")
        await execution.signal("a", 2)
        assert (await execution.result(), await unhandled(execution)) == ([2], early)
