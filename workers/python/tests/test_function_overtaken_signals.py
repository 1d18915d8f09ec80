"""A function that completes past a signal which was sent earlier."""

import asyncio

from orbit_sdk import api
from test_function_signals import A, B, park


async def with_close_first(_, ctx):
    await ctx.wait_for_signal("close", B)
    return [await ctx.wait_for_signal("item", A)]


async def in_sequence(_, ctx):
    item = await ctx.wait_for_signal("item", A)
    await ctx.wait_for_signal("close", B)
    return [item]


async def send_burst(app, code):
    """Returns the result, and the messages of the open items. Only the last signal follows the closing one."""
    await park(app, code)
    for name, payload in [("a", 1), ("a", 2), ("a", 3), ("a", 4), ("b", 0), ("a", 5)]:
        await app.execution.signal(name, payload)
    taken = await app.resume(code, A, B)
    effects = await app.client.stub.GetEffects(api.GetEffectsRequest(execution_id=app.execution.id))
    return taken, [item.message for item in effects.ledgers[0].open_items]


async def test_each_overtaken_signal_is_listed(app):
    assert await send_burst(app, with_close_first) == ([1], ["The signal a was not taken, but a later b was"] * 3)
    listed = api.ListExecutionsRequest(workflow=app.name, problem="dropped_signal")
    async with asyncio.timeout(30):
        while not (await app.client.stub.ListExecutions(listed)).executions:
            await asyncio.sleep(0.02)


async def test_surplus_signal_of_an_earlier_wait_is_not_listed(app):
    assert await send_burst(app, in_sequence) == ([1], [])
