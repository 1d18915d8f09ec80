"""Cancellation, shutdown and overlapping attempts."""

import asyncio
import queue
import threading
from contextlib import suppress

import pytest
from orbit_sdk import CancelReason, Client, Interceptor, Worker, events, testing
from support import execute, retries, running, start


@pytest.mark.parametrize("interceptors", [[], [Interceptor()]], ids=["plain", "intercepted"])
async def test_an_attempt_waits_for_the_earlier_one(shared, interceptors):
    release, calls, arrivals = threading.Event(), [], []

    def on_event(event):
        if isinstance(event, events.TaskStarted):
            arrivals.append(event)
        if len(arrivals) == 3:
            release.set()

    def handler(_, ctx):
        calls.append((ctx.attempt, release.is_set()))
        if ctx.attempt == 1:
            release.wait(60)
            raise TimeoutError(ctx.cancel_reason)
        return "done"

    async with running(shared.address, handler, on_event=on_event, interceptors=interceptors):
        assert await execute(shared.address, timeout="300ms", retry=retries(100)) == "done"
    assert calls[0] == (1, False)
    assert all(attempt >= 3 and released for attempt, released in calls[1:])


async def test_a_handler_learns_the_reason_for_a_cancel(shared):
    seen = queue.SimpleQueue()

    def handler(_, ctx):
        seen.put(ctx.cancel_reason)
        try:
            ctx.sleep(60)
        finally:
            seen.put(ctx.cancel_reason)

    async def next_reason():
        return await asyncio.to_thread(seen.get, timeout=60)

    async with running(shared.address, handler), Client(shared.address) as client:
        await start(client, timeout="500ms", retry=retries(1))
        assert [await next_reason(), await next_reason()] == [None, CancelReason.TIMEOUT]
        execution = await start(client)
        assert await next_reason() is None
        await execution.cancel()
        assert await next_reason() == CancelReason.REQUESTED


async def test_a_handler_can_finish_early_when_the_shutdown_begins(shared):
    started = asyncio.Event()

    async def handler(_, ctx):
        before = ctx.shutting_down
        started.set()
        await ctx.wait_for_shutdown()
        return [before, ctx.shutting_down, ctx.cancelled]

    async with Client(shared.address) as client:
        async with running(shared.address, handler):
            execution = await start(client)
            await started.wait()
        assert await execution.result() == [False, True, False]


async def test_a_checkpoint_from_the_end_of_the_grace_period_reaches_the_next_worker(shared):
    started = asyncio.Event()

    async def handler(_, ctx):
        started.set()
        try:
            await asyncio.Event().wait()
        finally:
            await asyncio.sleep(0)
            ctx.heartbeat(ctx.cancel_reason)

    async with Client(shared.address) as client:
        async with running(shared.address, handler, grace=0):
            execution = await start(client)
            await started.wait()
        async with running(shared.address, lambda _, ctx: [ctx.attempt, ctx.last_details]):
            assert await execution.result() == [1, "shutdown"]


async def test_the_event_loop_can_end_although_a_handler_ignores_its_cancellation(shared, monkeypatch):
    monkeypatch.setattr("orbit_sdk._worker.CLEAN_UP_SECONDS", 0)
    tasks, release = asyncio.Queue(), asyncio.Event()

    async def handler(_):
        tasks.put_nowait(asyncio.current_task())
        while not release.is_set():
            with suppress(asyncio.CancelledError):
                await release.wait()

    async with Client(shared.address) as client:
        async with running(shared.address, handler, grace=0):
            execution = await start(client)
            task = await tasks.get()
        awaited_at_exit = not task.done() and task in asyncio.all_tasks()
        release.set()
        await task
        await execution.cancel(force=True)
    assert not awaited_at_exit


async def test_a_handler_test_can_simulate_a_shutdown():
    async def handler(_, ctx):
        try:
            await asyncio.Event().wait()
        except asyncio.CancelledError:
            return [ctx.shutting_down, ctx.cancel_reason]

    assert await testing.run(handler, timeout=0.01, cancel_reason=CancelReason.SHUTDOWN) == [True, "shutdown"]
    assert await testing.run(lambda _, ctx: ctx.shutting_down, shutting_down=True)


async def test_dev_nodes_run_side_by_side_and_leave_nothing_behind(dev, monkeypatch):
    monkeypatch.setenv("ORBIT_AUTH_ADMIN_TOKEN", "the-token-of-another-node")
    worker = Worker("orbit.invalid:7401")
    worker.task("echo")(lambda input: input)
    async with testing.DevNode() as second:
        for node in (dev, second):
            node.run(worker)
            assert await execute(node.address, {"n": 1}) == {"n": 1}
    with pytest.raises(FileNotFoundError):
        second.log()


def test_a_dev_node_that_cannot_start_says_why():
    with pytest.raises(FileNotFoundError, match="ORBIT_BIN"), testing.DevNode(binary="no-such-orbit"):
        pass
    with pytest.raises(RuntimeError, match="--no-such-flag"), testing.DevNode(arguments=["--no-such-flag"]):
        pass
