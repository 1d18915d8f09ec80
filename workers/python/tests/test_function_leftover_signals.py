"""A function that completes with signals in its buffer."""

import asyncio

from orbit_sdk import api
from test_function_signals import A, B, park


async def with_close_first(_, ctx):
    await ctx.wait_for_signal("close", B)
    return [await ctx.wait_for_signal("item", A)]


async def send_burst(app, code):
    """Returns the result, and the messages of the open items."""
    await park(app, code)
    for name, payload in [("a", 1), ("a", 2), ("a", 3), ("a", 4), ("b", 0), ("a", 5)]:
        await app.execution.signal(name, payload)
    taken = await app.resume(code, A, B)
    effects = await app.client.stub.GetEffects(api.GetEffectsRequest(execution_id=app.execution.id))
    return taken, [item.message for item in effects.ledgers[0].open_items]


async def test_each_leftover_signal_is_listed(app):
    message = "The signal a was accepted, but the function ended without it"
    assert await send_burst(app, with_close_first) == ([1], [message] * 4)
    listed = api.ListExecutionsRequest(workflow=app.name, problem="dropped_signal")
    async with asyncio.timeout(30):
        while not (await app.client.stub.ListExecutions(listed)).executions:
            await asyncio.sleep(0.02)
