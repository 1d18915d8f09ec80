"""Loops whose rounds leave waits behind, and runs that end beside a busy listener."""

import asyncio
from dataclasses import dataclass

import pytest
from function_support import event, result
from orbit_sdk import Signal

A, B, GO = Signal("a", int), Signal("b", int), Signal("go")


def gathered(ctx):
    return asyncio.gather(ctx.wait_for_signal("manager", A), ctx.wait_for_signal("finance", B))


def in_helper(ctx):
    async def both():
        return await gathered(ctx)

    return asyncio.create_task(both())


def of_helpers(ctx):
    async def take(name, signal):
        return await ctx.wait_for_signal(name, signal)

    return asyncio.gather(take("manager", A), take("finance", B))


async def play(app, worker, code, *moves):
    """Each move is a signal to send, or a step to wait for."""
    async with app.serve(code, A, B, GO, worker=worker):
        execution = await app.start()
        for move in moves:
            if "@" in move:
                await event(execution, "StepAdded", f"main.{move}")
            else:
                await execution.signal(move, {"a": 1, "b": 2}.get(move))
        return await asyncio.wait_for(result(execution), 30)


@pytest.mark.parametrize("both", [gathered, in_helper, of_helpers])
@pytest.mark.parametrize(
    "moves",
    [
        "finance@1 go remind@1 go finance@2 a b",
        "finance@1 a go remind@1 go finance@2 b",
        "finance@1 go remind@1 a b go",
    ],
)
async def test_gather_that_has_lost_takes_no_signal_from_the_next_round(app, either, both, moves):
    async def code(_, ctx):
        while True:
            approvals, day = both(ctx), asyncio.create_task(ctx.wait_for_signal("day", GO))
            done, _ = await asyncio.wait([approvals, day], return_when=asyncio.FIRST_COMPLETED)
            if approvals in done:
                return approvals.result()
            await ctx.wait_for_signal("remind", GO)

    assert await play(app, either, code, *moves.split()) == [1, 2]


async def test_gather_that_is_awaited_again_keeps_its_signals(app, either):
    async def code(_, ctx):
        approvals = gathered(ctx)
        while not approvals.done():
            await asyncio.wait([approvals], timeout=0.05)
        return await approvals

    assert await play(app, either, code, "finance@1", "a", "asyncio_timer@3", "b") == [1, 2]


@pytest.mark.parametrize("is_reset", [True, False])
async def test_signal_that_a_loser_has_stored_counts_once(app, either, is_reset):
    async def code(_, ctx):
        async def review():
            nonlocal approvals
            approvals = await ctx.wait_for_signal("review", A) + approvals

        approvals = 0
        while True:
            tasks = [asyncio.create_task(it) for it in (review(), ctx.wait_for_signal("day", GO))]
            await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
            if approvals:
                return approvals
            await ctx.wait_for_signal("remind", GO)
            approvals = 0 if is_reset else approvals

    assert await play(app, either, code, "day@1", "go", "remind@1", "a", "go") == 1


@dataclass
class Wallet:
    balance: int = 0


@pytest.mark.parametrize("form", ["copy", "function", "object"])
async def test_next_run_has_the_change_of_a_busy_listener(app, either, form):
    async def code(state, ctx):
        async def listen():
            while True:
                cents = await ctx.wait_for_signal("deposit", A)
                await ctx.sleep("credit", 1.5)
                wallet.balance += cents

        if state:
            return state["balance"]
        wallet = Wallet()
        asyncio.create_task(listen())
        await ctx.wait_for_signal("day", GO)
        copy = {"balance": wallet.balance}
        ctx.continue_as_new({"copy": copy, "function": lambda: {"balance": wallet.balance}, "object": wallet}[form])

    await app.run_until("main.deposit@1", code, A, GO)
    await app.execution.signal("a", 5)
    await app.execution.signal("go")
    if form == "copy":
        async with app.serve(code, A, GO, worker=either):
            assert "continue_as_new(lambda" in (await event(app.execution, "StepSuspended"))["error"]["message"]
        form = "function"
        assert await app.redrive(code, A, GO) == 5
    else:
        assert await app.resume(code, A, GO, worker=either) == 5
