"""The asyncio tasks of a function: those that nobody awaits, cancels, timeouts and their order."""

import asyncio
from contextlib import asynccontextmanager, suppress

import pytest
from function_support import CHARGE, ONCE, REFUND, event, result
from orbit_sdk import Done, Failure, Signal, StepFailed, Task

GO, ADD = Signal("go"), Signal("add", int)
# No worker serves it.
HOLD = Task("seat.hold")


def pay(ctx, cents=1, **options):
    return ctx.call("pay", CHARGE, cents, **options)


async def helper(ctx):
    await pay(ctx)


async def unstarted(ctx):
    asyncio.create_task(helper(ctx))


async def unawaited_gather(ctx):
    asyncio.gather(helper(ctx), helper(ctx))


async def unawaited_scope(ctx):
    async def checkout():
        await ctx.scope("inner", lambda: helper(ctx))

    asyncio.create_task(checkout())


async def unfinished(ctx):
    asyncio.create_task(ctx.call("hold", HOLD, 1))
    await ctx.now()


async def unfinished_clean_up(ctx):
    async def listen():
        try:
            await ctx.wait_for_signal("go", GO)
        finally:
            await pay(ctx)

    task = asyncio.create_task(listen())
    await ctx.now()
    task.cancel()


def in_scope(ctx):
    return ctx.scope("outer", lambda: unstarted(ctx))


async def continues(ctx):
    await unstarted(ctx)
    ctx.continue_as_new({})


@pytest.mark.parametrize(
    "mistake", [unstarted, unawaited_gather, unawaited_scope, unfinished, unfinished_clean_up, in_scope, continues]
)
async def test_return_with_unfinished_work_suspends(app, mistake):
    async def code(_, ctx):
        await mistake(ctx)

    error = await app.suspension(code, GO, HOLD)
    assert error["code"] == "FUNCTION_INVALID"
    assert "at test_function_tasks.py:" in error["message"] and "is not awaited" in error["message"]


async def unhandled(ctx):
    async def decline():
        raise Failure("DECLINED")

    asyncio.create_task(decline())
    await asyncio.sleep(0)


@pytest.mark.parametrize("mistake", [unstarted, unhandled])
async def test_branch_that_has_lost_its_race_may_leave_work_behind(app, mistake):
    async def code(_, ctx):
        async def slow():
            await ctx.now()  # This result arrives together with that of the race.
            await mistake(ctx)

        async def fast():
            pass

        return (await ctx.race("first", ctx.scope("slow", slow), ctx.scope("fast", fast))).winner

    assert await app.run(code) == "fast"


def refuse():
    raise Failure("REFUSED", retryable=False)


async def test_listeners_losers_and_cancelled_tasks_may_remain(app, either):
    async def code(_, ctx):
        async def listen(_):
            return await ctx.wait_for_signal("add", ADD) or Done(None)

        async def listen_late():
            await ctx.repeat("late", 0, listen)

        async def hold_twice():
            await asyncio.gather(ctx.call("hold", HOLD, 1), ctx.call("hold", HOLD, 2))

        asyncio.create_task(ctx.repeat("early", 0, listen))
        cancelled = asyncio.create_task(hold_twice())
        await asyncio.wait(map(asyncio.create_task, [hold_twice(), ctx.now()]), return_when=asyncio.FIRST_COMPLETED)
        with suppress(StepFailed):
            await asyncio.gather(hold_twice(), ctx.step("refuse", refuse))
        cancelled.cancel()
        asyncio.create_task(listen_late())
        return "done"

    assert await app.run(code, ADD, HOLD, worker=either) == "done"


@pytest.mark.parametrize("form", ["loop", "repeat"])
async def test_return_stops_the_step_of_a_poll(app, form):
    async def code(_, ctx):
        async def listen():
            while True:
                await ctx.sleep("pause", 0)
                await ctx.call("hold", HOLD, 1)

        async def poll(count):
            if count:
                await ctx.call("hold", HOLD, count)
            await ctx.sleep("pause", 0)
            return count + 1

        asyncio.create_task(listen() if form == "loop" else ctx.repeat("poll", 0, poll))
        return await ctx.wait_for_signal("go", GO)

    async with app.serve(code, ADD, GO, HOLD):
        execution = await app.start()
        await event(execution, "StepAdded", "main.hold@1" if form == "loop" else "main.poll@1#2.hold@1")
        await execution.signal("go", "done")
        assert await result(execution) == "done"


async def test_return_does_not_drop_the_step_that_a_listener_has_just_begun(app):
    async def code(_, ctx):
        async def listen():
            await ctx.sleep("pause", 0)
            done.set()
            await pay(ctx)

        done = asyncio.Event()
        asyncio.create_task(listen())
        await done.wait()

    assert "is not awaited" in (await app.suspension(code))["message"]


def with_listener(handle, spawn=asyncio.create_task):
    async def code(_, ctx):
        async def listen():
            while True:
                await handle(ctx, await ctx.wait_for_signal("add", ADD))

        listener = spawn(listen())
        await ctx.wait_for_signal("go", GO)
        listener.cancel()

    return code


@pytest.mark.parametrize("spawn", [asyncio.create_task, asyncio.gather])
async def test_listener_with_a_bug_is_listed_and_can_be_fixed(app, spawn):
    async with app.serve(with_listener(lambda ctx, cents: {}[cents], spawn), ADD, GO):
        app.execution = await app.start()
        await app.execution.signal("add", 5)
        assert "KeyError: 5" in (await event(app.execution, "StepSuspended"))["error"]["message"]
    async with app.serve(with_listener(pay, spawn), ADD, GO):
        await app.execution.redrive()
        await event(app.execution, "StepAdded", "main.add@2", after_suspension=True)
        await app.execution.signal("go")
        await app.execution.result()
    assert app.bank.calls == [5]


@pytest.mark.parametrize("awaits", [False, True])
async def test_failed_task_must_be_awaited_before_the_return(app, either, awaits):
    async def code(_, ctx):
        await pay(ctx, compensate=REFUND)
        task = asyncio.create_task(ctx.step("refuse", refuse))
        await ctx.wait_for_signal("go", GO)
        if awaits:
            await asyncio.gather(task, return_exceptions=True)

    async with app.serve(code, GO, worker=either):
        execution = await app.start()
        assert "REFUSED of main.refuse@1" in (await event(execution, "StepSuspended"))["error"]["message"]
        await execution.signal("go")
        if awaits:
            await execution.result()
        else:
            found = await event(execution, "StepAttemptFailed", after_suspension=True)
            assert "never handles the failure REFUSED" in found["error"]["message"] and ".@" in found["step"]
    assert app.bank.charges == [1]


@pytest.mark.parametrize("again", ["hold", "other"])
async def test_cancelled_step_is_compensated_before_the_next(app, either, again):
    trace, held = [], asyncio.Event()

    @either.task(f"{app.name}.take")
    async def hold(number):
        trace.append("hold")
        held.set()
        if number == 1:
            await asyncio.Event().wait()

    @either.task(f"{app.name}.give")
    async def release(_):
        trace.append("release")

    async def code(_, ctx):
        task = asyncio.create_task(ctx.call("hold", hold, 1, compensate=release))
        await ctx.wait_for_signal("go", GO)
        task.cancel()
        with suppress(asyncio.CancelledError):
            await task
        await (ctx.call("hold", hold, 2) if again == "hold" else ctx.step(again, hold, 2))

    async with app.serve(code, GO, hold, release, worker=either):
        execution = await app.start()
        await held.wait()
        await execution.signal("go")
        await result(execution)
    assert trace == ["hold", "release", "hold"]


async def test_timers_of_asyncio_are_durable(app, either):
    async def code(_, ctx):
        await asyncio.sleep(0.001)
        async with asyncio.timeout(3600):
            await pay(ctx)
        with suppress(TimeoutError):
            async with asyncio.timeout(0.001):
                await ctx.call("hold", HOLD, 1)
                await pay(ctx, 2)
        with suppress(TimeoutError):
            return await asyncio.wait_for(ctx.wait_for_signal("go", GO), 0.001)
        return "timed out"

    assert (await app.run(code, GO, HOLD, worker=either), app.bank.calls) == ("timed out", [1])


@pytest.mark.parametrize("collection", [list, set, iter])
async def test_as_completed_charges_each_invoice_once(app, collection):
    bills = []  # They stay alive, so that those of the replay have other addresses.

    async def code(_, ctx):
        async def bill(cents):
            await ctx.wait_for_signal("go", GO)
            await ctx.step("pay", lambda: app.bank.calls.append(cents))

        bills.append([bill(cents) for cents in range(12)])
        for paid in asyncio.as_completed(collection(bills[-1])):
            await paid

    async with app.serve(code, GO):
        app.execution = await app.start()
        await asyncio.gather(*(app.execution.signal("go") for _ in range(6)))
        await event(app.execution, "StepSucceeded", "main.pay@6")
    await asyncio.gather(*(app.execution.signal("go") for _ in range(6)))
    await app.resume(code, GO)
    assert sorted(app.bank.calls) == list(range(12))


async def test_loop_in_another_order_repeats_no_step(app):
    def release(invoices):
        async def code(_, ctx):
            for count, cents in enumerate(invoices):
                await ctx.step("pay", lambda cents=cents: app.bank.calls.append(cents))
                if count == 0:
                    await ctx.wait_for_signal("go", GO)

        return code

    execution = await app.run_until("main.go@1", release([1, 2]), GO)
    await execution.signal("go")
    async with app.serve(release([2, 1]), GO):
        assert "would repeat main.pay@1" in (await event(execution, "StepSuspended"))["error"]["message"]
    assert app.bank.calls == [1]


async def with_finally(ctx, work):
    try:
        await work()
    except StepFailed:
        return
    finally:
        await pay(ctx, 9)


async def with_manager(ctx, work):
    @asynccontextmanager
    async def lock():
        try:
            yield
        finally:
            await pay(ctx, 9)

    async with lock():
        await work()


async def in_gather(ctx, work):
    await asyncio.gather(with_finally(ctx, work))


@pytest.mark.usefixtures("no_retries")
@pytest.mark.parametrize("guard", [with_finally, with_manager, in_gather])
async def test_bug_before_a_step_in_finally_can_be_fixed(app, guard):
    def release(prices):
        async def code(_, ctx):
            async def work():
                await pay(ctx, 1)
                await pay(ctx, prices["tax"])

            await guard(ctx, work)

        return code

    assert "KeyError" in (await app.suspension(release({})))["message"]
    await app.redrive(release({"tax": 2}))
    assert app.bank.calls == [1, 2, 9]


async def test_finally_runs_its_step_if_the_exception_is_handled(app):
    async def code(_, ctx):
        async def work():
            raise KeyError

        try:
            await in_gather(ctx, work)
        except LookupError:
            await pay(ctx, 1)
        with suppress(KeyError):
            await with_manager(ctx, work)
        await asyncio.gather(with_finally(ctx, work), return_exceptions=True)
        await with_finally(ctx, lambda: ctx.step("bug", lambda: 1 / 0, retry=ONCE))

    await app.run(code)
    assert app.bank.calls == [9, 1, 9, 9, 9]


async def test_idle_listener_in_a_race_ends_without_a_warning(app, caplog):
    async def code(_, ctx):
        async def listen():
            while True:
                await ctx.race("next", ctx.wait_for_signal("go", GO), ctx.sleep("day", "1d"))

        asyncio.create_task(listen())
        await ctx.now()

    await app.run(code, GO)
    assert "still open" not in caplog.text
