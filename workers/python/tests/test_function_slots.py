"""Inline steps of a worker with one slot."""

import asyncio
from contextlib import asynccontextmanager

import pytest
from function_support import event, result
from orbit_sdk import Failure, Signal, Worker
from orbit_sdk._session import Session

GO = Signal("go")


@asynccontextmanager
async def blocked_worker(app, inputs):
    """Yields executions whose step is due while a task blocks the slot, and whether each step was dispatched."""
    worker, started, gate = app.worker(slots=1), asyncio.Event(), asyncio.Event()

    @worker.task("block")
    async def block(_):
        started.set()
        await gate.wait()

    async def code(options, ctx):
        if options == "block":
            return await ctx.call("block", block, None)
        if options == "warm":
            return await ctx.step("warm", lambda: None)
        await ctx.wait_for_signal("wait", GO)
        return await ctx.step("pay", app.bank.charge, 1, **options)

    async with app.serve(code, GO, block, worker=worker):
        await result(await app.start("warm"))
        executions, dispatched = [await app.start(input) for input in inputs], []
        for execution in executions:
            await event(execution, "StepAdded", "main.wait@1")
        blocker = await app.start("block")
        await started.wait()
        for execution in executions:
            await execution.signal("go")
            await event(execution, "StepScheduled", "main.pay@1")
            events = [(it["type"], it.get("step")) async for it in execution.history()]
            dispatched.append(("StepDispatched", "main.pay@1") in events)
        try:
            yield executions, dispatched
            assert not app.bank.calls
        finally:
            gate.set()
        for execution in [blocker, *executions]:
            await result(execution)


async def test_bounded_number_of_quick_steps_wait_and_a_cancelled_one_never_starts(app, monkeypatch):
    monkeypatch.setattr("orbit_sdk._functions.slots.QUICK_SECONDS", 3600)
    stopped, loop, report = asyncio.Event(), asyncio.get_running_loop(), Session.report

    # Without a compensation, the run ends before the worker has the cancel.
    def watch(session, job):
        if job.is_inline and job.result.fail.error_code == "STOPPED":
            loop.call_soon_threadsafe(stopped.set)
        report(session, job)

    monkeypatch.setattr(Session, "report", watch)
    async with blocked_worker(app, [{}] * 9) as (executions, dispatched):
        assert dispatched == [True] * 8 + [False]
        await executions.pop(0).cancel()
        await stopped.wait()
    assert len(app.bank.calls) == 8


@pytest.mark.parametrize(
    ("quick_seconds", "options"), [(0, {}), (3600, {"timeout": "1h"}), (3600, {"heartbeat_timeout": "1h"})]
)
async def test_slow_or_timed_step_is_not_dispatched_before_it_has_a_slot(app, monkeypatch, quick_seconds, options):
    monkeypatch.setattr("orbit_sdk._functions.slots.QUICK_SECONDS", quick_seconds)
    async with blocked_worker(app, [options]) as (_, dispatched):
        assert dispatched == [False]


async def test_timed_step_is_retried(app):
    def flaky(_, ctx):
        if ctx.attempt < 2:
            raise Failure("BUSY")
        return ctx.attempt

    async def code(_, ctx):
        return await ctx.step("flaky", flaky, None, timeout="1h", retry={"initial_delay": "50ms"})

    assert await app.run(code) == 2


async def test_many_quick_functions_run_one_body_at_a_time(app, monkeypatch):
    monkeypatch.setattr("orbit_sdk._functions.slots.QUICK_SECONDS", 3600)
    running = set()

    async def work(number):
        running.add(number)
        await asyncio.sleep(0)
        running.remove(number)
        return len(running)

    async def code(number, ctx):
        return [await ctx.step("work", work, number) for _ in range(3)]

    async with app.serve(code, worker=Worker(app.address, slots=1)):
        for execution in await asyncio.gather(*map(app.start, range(40))):
            assert await result(execution) == [0, 0, 0]
