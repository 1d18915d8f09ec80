"""The functions that test_function_explore.py runs in another process."""

import itertools
from contextlib import suppress

from orbit_sdk import StepFailed, Worker

worker = Worker("127.0.0.1:1")
counter = itertools.count()


def effect(_):
    raise AssertionError("a test runs no body")


@worker.function("loop")
async def loop(_, ctx):
    for _ in range(2):
        await ctx.step("charge", effect, 1)
        with suppress(StepFailed):
            return await ctx.step("ship", effect, 1)


@worker.function("retried_scope")
async def retried_scope(_, ctx):
    async def order():
        await ctx.step("charge", effect, 1)
        await ctx.step("ship", effect, 1)

    try:
        await ctx.scope("order", order)
    except StepFailed as error:
        if error.unknown:
            raise
        await ctx.scope("order", order)


@worker.function("next_run")
async def next_run(input, ctx):
    await ctx.step("charge", effect, 1)
    try:
        await ctx.step("ship", effect, 1)
    except StepFailed:
        ctx.continue_as_new(input)


@worker.function("unstable")
async def unstable(_, ctx):
    await ctx.publish("number", next(counter))
    await ctx.sleep("rest", "1d")


@worker.function("unstable_fallback")
async def unstable_fallback(input, ctx):
    try:
        await ctx.step("ship", effect, 1)
    except StepFailed:
        await unstable.code(input, ctx)


@worker.function("mailing")
async def mailing(_, ctx):
    for user in "ab":
        with suppress(StepFailed):
            await ctx.step("mail", effect, None, key=user)


@worker.function("fallback")
async def fallback(_, ctx):
    try:
        await ctx.step("card", effect, 1)
    except StepFailed:
        await ctx.step("invoice", effect, 1)
