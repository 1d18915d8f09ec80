"""The functions that test_function_cases.py runs in another process."""

import asyncio
import os
import sys
from dataclasses import dataclass, field
from uuid import uuid4

from orbit_sdk import Done, Signal, Task, Worker

worker = Worker("127.0.0.1:1")
BOOK, CANCEL, REFUND = Task("hotel.book", output=None), Task("hotel.cancel"), Task("bank.refund")
ADD = Signal("add", int, reply=int)
LEFT, RIGHT = Signal("left", int), Signal("right", int)


def charge(cents: int) -> int:
    raise AssertionError("a test runs no body")


def confirm() -> None:
    raise AssertionError("a test runs no body")


@worker.function("trip", uses=[BOOK, CANCEL, REFUND])
async def trip(input, ctx):
    await ctx.call("book", BOOK, {"id": ctx.uuid("booking")}, compensate=CANCEL)
    paid = await ctx.step("pay", charge, input["cents"], compensate=REFUND if input["refunds"] else None)
    await ctx.sleep("wait", "30d")
    await ctx.step("confirm", confirm)
    return paid


@worker.function("tour", uses=[trip])
async def tour(_, ctx):
    async def leg(number):
        paid = await ctx.call("trip", trip, {"cents": number, "refunds": True})
        return Done(paid) if number == 3 else number + 1

    return await ctx.repeat("legs", 1, leg)


@worker.function("outer_variable")
async def outer_variable(_, ctx):
    prices = []

    async def quote():
        prices.append(await ctx.step("price", charge, 1))

    await ctx.scope("quote", quote)
    await ctx.sleep("wait", "1d")
    return prices


def make_noise():
    print("printed", sys.stdin.read())
    os.write(1, b"written\n")


@worker.function("noisy")
async def noisy(input, ctx):
    make_noise()
    return input["value"]


@worker.function("till", uses=[ADD])
async def till(_, ctx):
    message = await ctx.receive_signal("add", ADD, key="first")
    await ctx.sleep("count", "1d")
    await message.reply(message.payload)
    return message.payload


@worker.function("review", attributes={"stage": {"type": "string", "mutable": True}})
async def review(_, ctx):
    await ctx.set_attributes("begin", {"stage": "new"})
    await ctx.sleep("wait", "1d")
    await ctx.set_attributes("end", {"stage": "done"})


@worker.function("rivals", uses=[LEFT, RIGHT])
async def rivals(_, ctx):
    async def take(signal):
        return await ctx.wait_for_signal(signal.name, signal)

    await ctx.sleep("buffer", "1s")
    tasks = [asyncio.create_task(take(it)) for it in (LEFT, RIGHT)]
    await ctx.publish("status", "waiting")
    race = asyncio.create_task(ctx.race("next", ctx.wait_for_signal("left", LEFT), ctx.wait_for_signal("right", RIGHT)))
    (first,), _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    await ctx.publish("status", "chosen")
    return [first.result(), (await race).value]


@worker.function("slow_loser", uses=[BOOK, CANCEL, LEFT])
async def slow_loser(_, ctx):
    """The race ends only after the task of its loser, together with a step beside it."""

    async def book():
        await ctx.call("book", BOOK, {}, compensate=CANCEL)
        await ctx.step("confirm", confirm)

    async def listen():
        await ctx.publish("left", await ctx.wait_for_signal("left", LEFT))

    async def race():
        winner = (await ctx.race("race", ctx.scope("book", book), ctx.scope("listen", listen))).winner
        await ctx.publish("winner", winner)

    async def pay():
        await ctx.publish("paid", await ctx.step("pay", charge, 5))

    await asyncio.gather(pay(), race())
    await ctx.wait_for_signal("rest", LEFT)


@worker.function("cancelling_loser", uses=[REFUND, LEFT])
async def cancelling_loser(_, ctx):
    """The race ends while a step of its loser is delayed behind a cancel."""

    async def listen():
        await ctx.publish("left", await ctx.wait_for_signal("left", LEFT))

    async def replace():
        held = asyncio.create_task(ctx.step("hold", charge, 5, compensate=REFUND))
        await ctx.publish("status", "holding")
        held.cancel()
        await asyncio.wait([held])
        await ctx.step("confirm", confirm)

    await ctx.sleep("buffer", "1s")
    first = await ctx.race("race", ctx.scope("listen", listen), ctx.scope("replace", replace))
    await ctx.publish("winner", first.winner)
    await ctx.wait_for_signal("rest", LEFT)


@dataclass
class Ticket:
    id: str = field(default_factory=lambda: uuid4().hex)


@worker.function("ticket")
async def ticket(input: Ticket, ctx):
    await ctx.publish("id", input.id)
    await ctx.sleep("wait", "1d")
