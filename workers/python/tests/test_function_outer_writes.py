"""Finished blocks that have changed an outer variable."""

from contextlib import suppress
from functools import partial

import pytest
from function_support import event
from orbit_sdk import Signal, StepFailed

ITEM = Signal("item", int)
CLOSE = Signal("close")


async def test_block_without_steps_asks_for_the_full_journal(app, either):
    async def code(_, ctx):
        async def add():
            amounts.append(7)

        amounts = []
        await ctx.scope("add", add)
        await ctx.sleep("pause", 0.05)
        return amounts

    assert await app.run(code, worker=either) == [7]
    assert "build_id" not in (await event(app.execution, "StepAdded", "main.add@1"))["spec"]


def race(ctx, fill):
    return ctx.race("batch", ctx.scope("fill", fill), ctx.wait_for_signal("close", CLOSE))


async def deadline(ctx, fill):
    with suppress(StepFailed):
        await ctx.scope("fill", fill, deadline="2s")


# The block that closes, and the scope of `fill`.
BLOCKS = {race: ("main.batch@1", "main.batch@1.fill@1"), deadline: ("main.fill@1", "main.fill@1")}
NEXT_STEPS = {
    "wait": lambda ctx: ctx.wait_for_signal("next", ITEM),
    "charge": lambda ctx: ctx.step("charge", lambda: "charged"),
    "scope": lambda ctx: ctx.scope("inner", lambda: ctx.wait_for_signal("next", ITEM)),
}


@pytest.mark.parametrize("stop", BLOCKS)
@pytest.mark.parametrize("kind", NEXT_STEPS)
async def test_stopped_block_ends_at_its_last_recorded_step(app, stop, kind, caplog):
    async def code(_, ctx):
        async def fill():
            items.append(await ctx.wait_for_signal("first", ITEM))
            items.append(await NEXT_STEPS[kind](ctx))

        items = []
        await stop(ctx, fill)
        sent = await ctx.step("send", lambda batch: batch, items)
        await ctx.sleep("pause", 0.05)
        return [sent, items]

    block, scope = BLOCKS[stop]
    await app.run_until(f"{scope}.first@1", code, ITEM, CLOSE)
    await app.execution.signal("item", 7)
    await app.execution.signal("close")
    await event(app.execution, "StepClosing", block)
    assert await app.resume(code, ITEM, CLOSE, worker=app.worker(max_idle_functions=0)) == [[7], [7]]
    assert "may be lost" not in caplog.text


def rows(count):
    items = [{"paid": 0} for _ in range(count)]
    return lambda: items[count // 2].update(paid=items[count // 2]["paid"] + 1), lambda: items[count // 2]["paid"]


def stock(count):
    items = dict.fromkeys(range(count), 0)
    return lambda: items.update({count - 1: items[count - 1] + 1}), lambda: items[count - 1]


def iterator(count):
    numbers = iter(range(count))
    return lambda: next(numbers), lambda: next(numbers)


def bound_method(_):
    items = []
    return partial(items.append, 1), lambda: len(items)


@pytest.mark.parametrize(
    ("state", "size"), [(rows, 300), (rows, 6000), (stock, 300), (stock, 6000), (iterator, 9), (bound_method, 0)]
)
async def test_change_of_large_or_hidden_state_survives_a_replay(app, state, size):
    async def code(_, ctx):
        async def body():
            await ctx.now()
            change()

        change, read = state(size)
        for _ in range(3):
            await ctx.scope("one", body)
            await ctx.sleep("pause", 0.05)
        return read()

    assert await app.run(code, worker=app.worker(max_idle_functions=0)) == 3
