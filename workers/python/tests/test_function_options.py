"""Names, durations, retries of scopes, and executions that are started without waiting."""

import asyncio
import threading
from contextlib import suppress
from datetime import timedelta

import pytest
from function_support import CHARGE, ONCE, REFUND, event, result
from orbit_nodes.sandbox import TIMEOUT
from orbit_sdk import ExecutionFailed, Failure, Interceptor, Signal, StepFailed, Worker
from orbit_sdk._functions.names import step_id
from support import retries

GO = Signal("go")


class Declined(Failure):
    pass


@pytest.mark.parametrize(
    ("name", "recorded"),
    [
        ("sendEmail", "send_email"),
        ("getHTTPUrl", "get_http_url"),
        ("2nd try-out", "_2nd_try_out"),
        ("prüfen", "pr_fen_9a90a334"),
    ],
)
def test_recorded_form_of_a_name_is_stable(name, recorded):
    assert step_id(name) == recorded


async def test_any_name_and_an_overdue_sleep_work(app, either):
    async def code(_, ctx):
        await ctx.step("chargeCard", app.bank.charge, 1)
        await ctx.publish("orderStatus", "paid")
        first = await ctx.race("Next", ctx.sleep("dueDate", timedelta(seconds=-1)), ctx.wait_for_signal("go", GO))
        return first.winner

    assert await app.run(code, GO, worker=either) == "dueDate"
    assert (await app.execution.query("orderStatus"), app.bank.calls) == ("paid", [1])


def booking(app, errors, **options):
    def book():
        if errors:
            raise errors.pop()
        return "booked"

    async def code(_, ctx):
        async def attempt():
            await ctx.step("pay", app.bank.charge, 1, compensate=REFUND)
            return await ctx.step("book", book, retry=ONCE)

        try:
            return (await ctx.race("first", ctx.scope("trip", attempt, **options), ctx.sleep("day", "1d"))).value
        except StepFailed as error:
            return error.code

    return code


@pytest.mark.parametrize(
    ("errors", "final", "outcome", "attempts"),
    [
        ([Failure("FULL")] * 2, [], "booked", 3),
        ([Failure("FULL")] * 3, [], "FULL", 3),
        ([Failure("FULL")], ["FULL"], "FULL", 1),
        ([Declined("NO"), Failure("FULL")], [Declined], "NO", 2),
        ([KeyError()], [LookupError], "UNHANDLED_ERROR", 1),
    ],
)
async def test_scope_is_compensated_and_retried(app, errors, final, outcome, attempts):
    assert await app.run(booking(app, list(errors), retry=retries(3) | {"non_retryable": final})) == outcome
    assert (app.bank.calls, app.bank.charges) == ([1] * attempts, [1] * (outcome == "booked"))


@pytest.mark.parametrize(("before", "after"), [(None, retries(2)), (retries(2), None)])
async def test_retry_of_an_open_scope_can_be_added_or_removed(app, before, after):
    def release(retry):
        async def code(_, ctx):
            async def body():
                await ctx.call("pay", CHARGE, 1)
                await ctx.wait_for_signal("go", GO)

            await ctx.scope("trip", body, retry=retry)

        return code

    execution = await app.run_until(f"main.trip@1{'.attempt@1' * bool(before)}.go@1", release(before), GO)
    await execution.signal("go")
    await app.resume(release(after), GO)
    assert app.bank.calls == [1]


async def test_error_class_ends_the_retries_of_a_step(app):
    errors = [KeyError(), OSError(), Declined("NO")]

    def book():
        raise errors.pop(1 if len(errors) == 3 else 0)

    async def code(_, ctx):
        codes = []
        for _ in range(2):
            try:
                await ctx.step("book", book, retry=retries(9) | {"non_retryable": [LookupError, Declined, "OTHER"]})
            except StepFailed as error:
                codes.append(error.code)
        return codes

    assert (await app.run(code), errors) == (["UNHANDLED_ERROR", "NO"], [])


async def test_started_execution_outlives_its_starter(app, either):
    @either.function(f"{app.name}_child", uses=[GO])
    async def child(cents: int, ctx) -> int:
        return cents + await ctx.wait_for_signal("go", GO)

    async def code(_, ctx):
        return [await ctx.start("child", child, 1), await ctx.start("child", child, 2, id=f"{app.name}-second")]

    async with app.serve(code, child, worker=either):
        ids = await result(await app.start())
        for id in ids:
            await app.client.execution(id).signal("go", 10)
        assert [await result(app.client.execution(id)) for id in ids] == [11, 12]
    assert ids[1] == f"{app.name}-second"


class FirstResultIsLost(Interceptor):
    async def intercept_task(self, input, ctx, proceed):
        if ctx.attempt > 1 or ".start@" not in ctx.step_id:
            return await proceed(input)
        with suppress(Failure):
            await proceed(input)
        raise ConnectionError


async def test_start_with_an_unknown_outcome_accepts_only_its_own_execution(app):
    worker = app.worker(interceptors=[FirstResultIsLost()])

    @worker.function(f"{app.name}_child")
    async def child(cents: int, ctx) -> int:
        return cents

    async def code(_, ctx):
        options = {"id": f"{app.name}-child", "retry": {"initial_delay": "1ms"}}
        await ctx.start("start", child, 1, **options)
        await ctx.sleep("age", "300ms")
        try:
            return await ctx.start("start", child, 1, **options)
        except StepFailed as error:
            return error.code

    async with app.serve(code, child, worker=worker):
        assert await result(await app.start()) == "EXECUTION_EXISTS"


async def test_execution_that_is_started_again_has_the_same_keys(app):
    class FirstStartIsLost(Interceptor):
        async def intercept_task(self, input, ctx, proceed):
            output = await proceed(input)
            if ctx.attempt == 1 and ".start@" in ctx.step_id:
                await result(app.client.execution(output))
                await app.client.execution(output).delete()
                raise ConnectionError
            return output

    worker = app.worker(interceptors=[FirstStartIsLost()])

    @worker.function(f"{app.name}_child")
    async def child(cents: int, ctx) -> int:
        return await ctx.step("charge", app.bank.charge, cents)

    async def code(_, ctx):
        return await ctx.start("start", child, 1, retry={"initial_delay": "1ms"})

    async with app.serve(code, child, worker=worker):
        await result(app.client.execution(await result(await app.start())))
    assert (app.bank.calls, app.bank.charges) == ([1, 1], [1])


class DiskIsFull(Interceptor):
    async def intercept_task(self, input, ctx, proceed):
        if ctx.attempt <= 3 and ".start@" in ctx.step_id:
            raise Failure("OVERLOADED", "the disk is full")
        return await proceed(input)


async def test_start_outlasts_refusals_of_the_cluster(app):
    worker = app.worker(interceptors=[DiskIsFull()])

    @worker.function(f"{app.name}_child")
    async def child(cents: int, ctx) -> int:
        return cents

    async def code(_, ctx):
        return await ctx.start("start", child, 1)

    async with app.serve(code, child, worker=worker):
        assert await result(app.client.execution(await result(await app.start()))) == 1


async def test_redrive_does_not_accept_an_older_execution(app, either):
    @either.function(f"{app.name}_child")
    async def child(cents: int, ctx) -> int:
        return cents

    async def code(_, ctx):
        for _ in range(2):
            await ctx.start("child", child, 1, id=f"{app.name}-child")

    async with app.serve(code, child, worker=either):
        execution = await app.start()
        with pytest.raises(ExecutionFailed, match="exists already"):
            await execution.result()
        await execution.redrive()
        with pytest.raises(ExecutionFailed, match="exists already"):
            await execution.result()


async def test_start_fails_if_its_id_belongs_to_an_older_execution(app, either):
    @either.function(f"{app.name}_child")
    async def child(cents: int, ctx) -> int:
        return cents

    async def code(_, ctx):
        await ctx.start("child", child, 1, id=f"{app.name}-child")
        try:
            return await ctx.start("child", child, 1, id=f"{app.name}-child")
        except StepFailed as error:
            return error.code

    async with app.serve(code, child, worker=either):
        assert await result(await app.start()) == "EXECUTION_EXISTS"


async def test_cancelled_bodies_that_hold_all_slots_are_reported(app, monkeypatch):
    monkeypatch.setattr("orbit_sdk._functions.slots.STALL_SECONDS", 0)
    started, release = threading.Event(), threading.Event()

    def hang():
        started.set()
        release.wait()

    async def code(_, ctx):
        await ctx.step("work", hang)

    async with app.serve(code, worker=Worker(app.address, slots=1)):
        try:
            stuck = await app.start()
            await asyncio.to_thread(started.wait, TIMEOUT)
            await stuck.cancel()
            error = (await event(await app.start(), "StepAttemptFailed"))["error"]
        finally:
            release.set()
    assert error["code"] == "WORKER_STALLED" and f"{app.name}.work" in error["message"]
