"""The signals that are listed when the end stops the consumer of a queue that several listeners fill."""

import asyncio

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
    assert await unhandled(execution) == listed
