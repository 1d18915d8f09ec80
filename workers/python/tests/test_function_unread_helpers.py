"""The signal of a helper whose result no code reads goes back or is listed, unless the helper has handled it."""

import asyncio

import pytest
from function_support import buffered_again
from test_function_listeners import CLOSE
from test_function_signals import A, B
from test_function_unhandled_signals import job, job_of_native_race, job_of_race, run


@pytest.mark.parametrize(
    ("pause", "order", "expected"),
    [("now", "ab", (1, [])), ("now", "ba", (2, [1])), ("sleep", "ab", (2, [1])), ("publish", "ab", (2, [1]))],
)
async def test_signal_of_a_loser_that_has_only_paused_is_listed(app, either, pause, order, expected):
    async def code(_, ctx):
        async def fetch():
            value = await ctx.wait_for_signal("a", A)
            await (ctx.now() if pause == "now" else ctx.sleep("pause", "1ms"))
            if pause == "publish":
                await ctx.publish("value", value)
            return value

        await ctx.wait_for_signal("close", CLOSE)
        tasks = [asyncio.create_task(it) for it in (fetch(), ctx.wait_for_signal("b", B))]
        done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        await ctx.sleep("rest", "50ms")
        await ctx.now()
        return done.pop().result()

    result, listed = await run(app, code, [(name, "_ab".index(name)) for name in order], either)
    assert (result, listed) == expected


@pytest.mark.parametrize(("pauses", "expected"), [(False, []), (True, [1])])
@pytest.mark.parametrize("returns_value", [False, True])
async def test_loser_that_may_have_stored_its_signal_returns_it_unless_it_has_paused(
    app, either, pauses, returns_value, expected
):
    async def code(_, ctx):
        seen = []

        async def fetch():
            bits = (await ctx.wait_for_signal("a", A)).bit_length()
            if pauses:
                await ctx.now()
            return (seen, bits) if returns_value else None

        await ctx.wait_for_signal("close", CLOSE)
        tasks = [asyncio.create_task(it) for it in (fetch(), ctx.wait_for_signal("b", B))]
        done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        await ctx.sleep("rest", "50ms")
        await ctx.now()
        return done.pop().result()

    assert await run(app, code, [("b", 2), ("a", 1)], either) == (2, expected)
    assert await buffered_again(app.execution) == ([] if pauses else [1])


async def test_cancelled_gather_returns_the_signal_of_a_task_that_had_finished_before(app, either):
    async def code(_, ctx):
        early = asyncio.create_task(ctx.wait_for_signal("a", A))
        await ctx.wait_for_signal("close", CLOSE)
        both = asyncio.gather(early, ctx.sleep("day", "1d"))
        await asyncio.wait([both, asyncio.create_task(ctx.sleep("rest", "1ms"))], return_when=asyncio.FIRST_COMPLETED)
        both.cancel()
        return await ctx.wait_for_signal("again", A, timeout="5s")

    assert await run(app, code, [("a", 1)], either) == (1, [])


class Inbox:
    def __init__(self, ctx):
        self.ctx, self.seen = ctx, []

    async def tagged(self):
        return "job", await job(self.ctx)

    async def raced(self):
        return "job", await job_of_race(self.ctx)

    async def in_a_task(self):
        return "job", await job_of_native_race(self.ctx)

    async def after_a_step(self):
        await self.ctx.publish("asked", True)
        return "job", await job(self.ctx)

    async def stamped(self):
        return await job(self.ctx), await self.ctx.now()

    async def in_doubt(self):
        return self.seen, (await job(self.ctx)).bit_length()

    async def stored(self):
        self.seen.append(await job(self.ctx))
        return "job"

    async def discarded(self):
        await job(self.ctx)

    async def scoped(self):
        return await self.ctx.scope("next", lambda: job(self.ctx))

    async def raced_in_doubt(self):
        return self.seen, (await job_of_race(self.ctx)).bit_length()

    async def with_a_flag(self):
        try:
            return await job(self.ctx)
        finally:
            self.is_waiting = False

    async def filtered(self):
        if (value := await job(self.ctx)) < 0:
            self.seen.append(value)
        return value

    async def announced(self):
        value = await job(self.ctx)
        await self.ctx.publish("status", "busy")
        return value

    async def published(self):
        await self.ctx.publish("job", await job(self.ctx))
        return True

    async def processed(self):
        return await self.ctx.step("process", abs, await job(self.ctx))


@pytest.mark.parametrize("loses", [False, True], ids=["unawaited", "loser"])
@pytest.mark.parametrize("end", ["return", "continue"])
@pytest.mark.parametrize(
    ("helper", "expected"),
    [
        *((it, (1, [])) for it in ("tagged", "raced", "scoped", "after_a_step", "discarded")),
        *((it, (2, [1])) for it in ("stamped", "in_doubt", "in_a_task", "raced_in_doubt")),
        *((it, (2, [1])) for it in ("with_a_flag", "filtered", "announced", "stored", "published")),
        ("processed", (2, [])),
    ],
)
async def test_signal_of_an_unread_helper_goes_back_or_is_listed(app, either, helper, end, loses, expected):
    async def code(_, ctx):
        async def prefetch():
            task = asyncio.create_task(getattr(Inbox(ctx), helper)())
            if loses:
                await asyncio.wait([task, asyncio.create_task(asyncio.sleep(0))], return_when=asyncio.FIRST_COMPLETED)
            await ctx.sleep("rest", "50ms")
            for _ in range(3):
                await ctx.step("work", lambda: 0)
            del task

        if ctx.run == 1:
            await ctx.wait_for_signal("close", CLOSE)
            await (ctx.scope("prefetch", prefetch) if end == "return" else prefetch())
            if end == "continue":
                ctx.continue_as_new(0)
        return await ctx.wait_for_signal("later", B)

    assert await run(app, code, [("b", 1), ("b", 2)], either) == expected


@pytest.mark.parametrize("loses", [False, True], ids=["unawaited", "loser"])
@pytest.mark.parametrize("returns_batch", [True, False], ids=["helper", "listener"])
async def test_all_signals_of_an_unread_batch_are_listed(app, either, loses, returns_batch):
    async def code(_, ctx):
        batch = []

        async def fetch():
            while len(batch) < 3:
                batch.append(await job(ctx))
            return batch if returns_batch else None

        await ctx.wait_for_signal("close", CLOSE)
        task = asyncio.create_task(fetch())
        if loses:
            await asyncio.wait([task, asyncio.create_task(asyncio.sleep(0))], return_when=asyncio.FIRST_COMPLETED)
        for _ in range(4):
            await ctx.step("work", lambda: 0)
        return 0

    assert await run(app, code, [("b", 1), ("b", 2), ("b", 3)], either) == (0, [1, 2, 3])
