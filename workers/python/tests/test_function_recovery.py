"""Durable functions across crashes, code changes and operators' commands."""

import asyncio
import os
import signal
import sys
import threading
import types

import pytest
from function_support import CHARGE, ONCE, REFUND, event, result
from orbit_nodes.sandbox import TIMEOUT, orbit
from orbit_sdk import Done, ExecutionFailed, Failure, Signal
from orbit_sdk._functions import cli, runner

GO = Signal("go")

CRASHING_WORKER = """
import os, pathlib, signal, sys
from orbit_sdk import SyncClient, Worker
from orbit_sdk._session import Session

address, name = sys.argv[1:]
worker = Worker(address, id=name, session_file="session")
send_update, send_result = Session.update_function, Session.report

def record(file, line):
    with open(file, "a") as lines:
        print(line, file=lines)

def crash_once(point):
    if not (marker := pathlib.Path(point)).exists():
        marker.touch()
        record("trace", f"killed {point}")
        os.kill(os.getpid(), signal.SIGKILL)

def update(session, request, respond):
    if all(entry.action == "park" for entry in request.entries):
        return send_update(session, request, respond)
    commit = ", ".join(f"{entry.action} {entry.step.rpartition('.')[2]}".strip() for entry in request.entries)
    crash_once(f"before {commit}")
    send_update(session, request, lambda *reply: crash_once(f"after {commit}") or respond(*reply))

def report(session, job):
    crash_once("before the result")
    send_result(session, job)

Session.update_function, Session.report = update, report

def charge(cents, ctx):
    record("trace", f"charged {cents}")
    record("keys", ctx.idempotency_key)
    return cents

@worker.function(name)
async def code(_, ctx):
    total = sum([await ctx.step("pay", charge, cents) for cents in (1, 2)])
    # Beside another open step, a result has its own commit.
    first = await ctx.race("race", ctx.step("tip", charge, 3), ctx.sleep("rest", "1d"))
    crash_once("after the result")
    return total + first.value

if not pathlib.Path("trace").exists():
    with SyncClient(address) as client:
        client.deploy(code)
        client.start(name, id=name)
worker.run()
"""

# A body runs again only if the worker was killed before the commit of its result.
CRASH_TRACE = """\
killed before add pay@1
killed after add pay@1
charged 1
killed before complete, add pay@2
charged 1
killed after complete, add pay@2
charged 2
killed before complete, add race@1, add tip@1, add rest@1
charged 2
killed after complete, add race@1, add tip@1, add rest@1
charged 3
killed before the result
charged 3
killed after the result
killed before return main
killed after return main
"""


async def test_kill_before_and_after_each_commit_repeats_no_finished_step(app, sandbox):
    command = [sys.executable, sandbox.write("worker.py", CRASHING_WORKER), app.address, app.name]
    env = {"PYTHONPATH": os.pathsep.join(map(os.path.abspath, sys.path))}
    for _ in range(CRASH_TRACE.count("killed")):
        assert sandbox.spawn("worker", command, env).wait(TIMEOUT) == -signal.SIGKILL
    assert (sandbox.directory / "trace").read_text() == CRASH_TRACE
    assert len(set((sandbox.directory / "keys").read_text().splitlines())) == 3
    assert await result(app.client.execution(app.name)) == 6


WAITING_WORKER = """
import sys
from orbit_sdk import Signal, Worker

address, name = sys.argv[1:]
worker, go = Worker(address, id=name, session_file="session"), Signal("go")

@worker.function(name, uses=[go])
async def code(_, ctx):
    return await ctx.wait_for_signal("go", go)

worker.run()
"""


async def test_idle_function_parks_after_a_crash_so_that_further_crashes_cannot_suspend_it(app, sandbox):
    async def code(_, ctx):
        raise NotImplementedError

    await app.client.deploy(app.worker().function(app.name, uses=[GO])(code))
    execution = await app.start()
    command = [sys.executable, sandbox.write("worker.py", WAITING_WORKER), app.address, app.name]
    env = {"PYTHONPATH": os.pathsep.join(map(os.path.abspath, sys.path))}
    first = sandbox.spawn("worker", command, env)
    await event(execution, "StepAdded", "main.go@1")
    first.kill()
    first.wait(TIMEOUT)
    sandbox.spawn("worker", command, env)
    await event(execution, "StepSucceeded", "main.@1")
    await execution.signal("go", 1)
    assert await result(execution) == 1


async def test_shutdown_at_each_step_repeats_no_body(app):
    async def charge(cents, ctx):
        worker.stop()
        stopped.set()
        return await app.bank.charge(cents, ctx)

    async def code(_, ctx):
        return [await ctx.step("pay", charge, cents) for cents in (1, 2, 3)]

    for _ in range(3):
        stopped = asyncio.Event()
        async with app.serve(code) as worker:
            execution = await app.client.start(app.name, id=app.name)
            await stopped.wait()
    assert await result(execution) == app.bank.calls == [1, 2, 3]


async def start_waiting(app):
    """Returns an execution that has charged 1 and 2, and now waits for a signal without a worker."""

    async def code(_, ctx):
        await ctx.step("fee", app.bank.charge, 1, compensate=REFUND)
        await ctx.call("pay", CHARGE, 2, compensate=REFUND)
        await ctx.wait_for_signal("go", GO)

    async with app.serve(code, GO):
        execution = await app.start()
        await event(execution, "StepAdded", "main.go@1")
    return execution


@pytest.fixture
def check(app, monkeypatch, capsys):
    async def run(code, **options):
        module = types.ModuleType("release")
        module.worker = app.worker()
        module.worker.function(app.name, uses=[CHARGE, REFUND, GO], **options)(code)
        monkeypatch.setitem(sys.modules, "release", module)
        status = await asyncio.to_thread(cli.main, ["check", "release", "--address", app.address])
        return status, capsys.readouterr().out

    monkeypatch.setattr(sys, "path", list(sys.path))
    monkeypatch.delenv("ORBIT_TOKEN", raising=False)
    return run


async def test_changed_code_is_suspended_until_the_change_is_declared(app, check):
    async def renamed(_, ctx):
        await ctx.step("fee", app.bank.charge, 1)
        await ctx.call("charge", CHARGE, 2)

    async def declared(_, ctx):
        skipped = await ctx.step("tax", app.bank.charge, 3, late="skip")
        tip = await ctx.step("tip", app.bank.charge, 4, late="run")
        paid = await ctx.call("charge", CHARGE, 20, was="pay")
        await ctx.wait_for_signal("go", GO)
        return skipped, tip, paid

    execution = await start_waiting(app)
    status, output = await check(renamed)
    assert status == 1 and f"{execution.id}: failed: FUNCTION_DIVERGED" in output
    assert "late step main.tip@1" in (await check(declared, retired=["fee"]))[1]
    assert "does not serve version 1.0.0" in (await check(declared, version="2.0.0"))[1]
    await execution.signal("go")
    async with app.serve(renamed, GO):
        error = (await event(execution, "StepSuspended"))["error"]
    assert error["code"] == "FUNCTION_DIVERGED" and "main.pay@1" in error["message"]
    assert app.bank.calls == [1, 2]
    async with app.serve(declared, GO, version="2.0.0", also_serves=["1.0.0"], retired=["fee"]):
        await execution.redrive()
        assert await execution.result() == [None, 4, 2]
    assert app.bank.calls == app.bank.charges == [1, 2, 4]


async def test_skipped_step_is_shown_as_skipped_and_replays(app, check):
    def release(*, checks_fraud):
        async def code(_, ctx):
            verdict = await ctx.step("fraud", app.bank.charge, 1, late="skip") if checks_fraud else "unchecked"
            await ctx.wait_for_signal("go", GO)
            await ctx.wait_for_signal("last", GO)
            return [verdict]

        return code

    execution = await app.run_until("main.go@1", release(checks_fraud=False), GO)
    await execution.signal("go")
    async with app.serve(code := release(checks_fraud=True), GO):
        await event(execution, "StepAdded", "main.last@1")
    assert {key: unit["status"] async for key, unit in execution.units("main.fraud")} == {"main.fraud@1": "SKIPPED"}
    assert await check(code) == (0, "1 passed, 0 failed, 0 unchecked\n")
    await execution.signal("go")
    assert (await app.resume(code, GO), app.bank.calls) == ([None], [])


async def test_key_of_a_step_is_its_label(app):
    async def code(_, ctx):
        for key in ("parcel-7", 8, "é" * 300, None):
            await ctx.step("ship", abs, 1, key=key)

    await app.run(code)
    labels = [it["spec"].get("label") async for it in app.execution.history() if it["type"] == "StepAdded"]
    assert labels == ["parcel-7", "8", "é" * 128, None]


@pytest.mark.usefixtures("no_retries")
async def test_late_step_with_a_new_name_and_input_suspends(app, check):
    def release(name, cents, **options):
        async def code(_, ctx):
            await ctx.step(name, app.bank.charge, cents, late="run", **options)
            await ctx.wait_for_signal("go", GO)

        return code

    async with app.serve(release("tip", 1), GO):
        await event(execution := await app.start(), "StepAdded", "main.go@1")
    status, output = await check(release("bonus", 2))
    assert status == 1 and "does not request step main.tip@1" in output
    assert await check(release("bonus", 1, was="tip")) == (0, "1 passed, 0 failed, 0 unchecked\n")
    await execution.signal("go")
    async with app.serve(release("bonus", 2), GO):
        assert (await event(execution, "StepSuspended"))["error"]["code"] == "FUNCTION_DIVERGED"
    assert app.bank.calls == [1]


async def test_check_rebuilds_results_times_and_seeds(app, check):
    async def code(input, ctx):
        async def iteration(number):
            [error] = await asyncio.gather(ctx.step("fail", lambda: 1 / 0, retry=ONCE), return_exceptions=True)
            paid = await ctx.scope("inner", lambda: ctx.step("pay", app.bank.charge, number))
            await ctx.publish("seen", [input, paid, error.code, error.unknown, ctx.uuid("id"), await ctx.now()])
            return Done(await ctx.wait_for_signal("go", GO)) if number == 3 else number + 1

        await ctx.repeat("loop", 1, iteration)

    async with app.serve(code, GO):
        await event(await app.start("x" * 5000), "StepAdded", "main.loop@1#3.go@1")
    assert await check(code) == (0, "1 passed, 0 failed, 0 unchecked\n")
    assert app.bank.calls == [1, 2, 3]


async def test_check_accepts_other_values_of_attributes(app, check):
    def release(stage):
        async def code(_, ctx):
            await ctx.scope("inner", lambda: ctx.set_attributes("mark", {"stage": stage}))
            await ctx.set_attributes("mark", {"stage": stage})
            await ctx.wait_for_signal("go", GO)

        return code

    async with app.serve(release("a"), GO, attributes={"stage": {"type": "string", "mutable": True}}):
        await event(await app.start(), "StepAdded", "main.go@1")
    assert await check(release("b")) == (0, "1 passed, 0 failed, 0 unchecked\n")


async def test_rerun_repeats_no_earlier_step(app, check, function_node):
    async def code(_, ctx):
        [error] = await asyncio.gather(ctx.step("fail", lambda: 1 / 0, retry=ONCE), return_exceptions=True)
        label = await ctx.step("label", lambda it: it, [ctx.uuid("id"), await ctx.now(), error.code, error.unknown])
        await ctx.scope("inner", lambda: ctx.step("fee", app.bank.charge, 1))
        await ctx.call("pay", CHARGE, 2)
        await ctx.step("ship", app.bank.charge, 3)
        return label

    label = await app.run(code)
    address = f"http://{function_node.http_address}"
    rerun = orbit("rerun", app.execution.id, "--from", "main.ship@1", id=app.name, address=address)
    assert rerun.returncode == 0, rerun.stderr
    await event(execution := app.client.execution(app.name), "StepScheduled", "main.@2")
    assert await check(code) == (0, "1 passed, 0 failed, 0 unchecked\n")
    async with app.serve(code):
        assert await result(execution) == label
    assert app.bank.calls == app.bank.charges == [1, 2, 3, 3]


async def test_unknown_outcome_passes_through_blocks_check_and_reruns(app, check, function_node):
    started = asyncio.Event()

    def fail(unknown):
        raise Failure("DOWN", unknown=unknown)

    async def hang():
        started.set()
        await asyncio.Event().wait()

    async def code(_, ctx):
        def pay(unknown=True):
            return ctx.step("pay", fail, unknown, retry=ONCE)

        async def abandon():
            asyncio.create_task(ctx.step("hang", hang))
            await ctx.step("started", started.wait)
            await pay(False)

        blocks = [ctx.scope("known", lambda: pay(False)), ctx.scope("scope", pay), ctx.scope("abandon", abandon)]
        blocks += [ctx.race("race", pay()), ctx.repeat("repeat", True, pay)]
        unknown = [error.unknown for error in await asyncio.gather(*blocks, return_exceptions=True)]
        await ctx.publish("unknown", unknown)
        await ctx.wait_for_signal("go", GO)
        return unknown

    async def finish(execution):
        await event(execution, "StepAdded", "main.go@1")
        assert await check(code) == (0, "1 passed, 0 failed, 0 unchecked\n")
        await execution.signal("go")
        assert await result(execution) == [False, True, True, True, True]

    async with app.serve(code, GO):
        await finish(origin := await app.start())
        address = f"http://{function_node.http_address}"
        rerun = orbit("rerun", origin.id, "--from", "main.go@1", id=app.name, address=address)
        assert rerun.returncode == 0, rerun.stderr
        await finish(app.client.execution(app.name))


@pytest.mark.parametrize("in_race", [False, True])
async def test_replacement_of_a_retired_wait_suspends(app, check, in_race):
    def release(name, **options):
        async def code(_, ctx):
            if in_race:
                return (await ctx.race(name, ctx.wait_for_signal("go", GO), **options)).value
            return await ctx.wait_for_signal(name, GO, **options)

        return code

    async with app.serve(release("old"), GO):
        await event(execution := await app.start(), "StepAdded", "main.old@1" + ".go@1" * in_race)
    status, output = await check(release("new"), retired=["old"])
    assert status == 1 and "the retired step main.old@1" in output
    await execution.signal("go", 7)
    await event(execution, "StepSucceeded", "main.old@1")
    async with app.serve(release("new"), GO, retired=["old"]):
        assert (await event(execution, "StepSuspended"))["error"]["code"] == "FUNCTION_DIVERGED"
    async with app.serve(release("new", was="old"), GO):
        await execution.redrive()
        assert await execution.result() == 7


async def test_cancel_compensates_although_the_code_is_broken(app):
    async def broken(_, ctx):
        raise KeyError("bug")

    execution = await start_waiting(app)
    async with app.serve(broken, GO):
        await execution.signal("go")
        assert "KeyError" in (await event(execution, "StepAttemptFailed"))["error"]["message"]
        assert app.bank.charges == [1, 2]
        await execution.cancel()
        with pytest.raises(ExecutionFailed, match="CANCELLED"):
            await execution.result()
    assert app.bank.charges == []


async def test_cancel_stops_a_body_and_finally_adds_no_step(app):
    charged, unwound = asyncio.Event(), threading.Event()

    async def hang(cents, ctx):
        await app.bank.charge(cents, ctx)
        charged.set()
        await asyncio.Event().wait()

    async def code(_, ctx):
        try:
            await ctx.step("pay", hang, 1, compensate=REFUND)
        finally:
            unwound.set()
            await ctx.step("after", app.bank.charge, 2)

    async with app.serve(code):
        execution = await app.start()
        await charged.wait()
        await execution.cancel()
        await event(execution, "WorkflowCancelled")
        assert await asyncio.to_thread(unwound.wait, TIMEOUT)
    assert (app.bank.calls, app.bank.charges) == ([1], [])


@pytest.mark.parametrize("restart", [False, True])
async def test_pause_records_results_and_starts_nothing(app, restart):
    async def code(_, ctx):
        await ctx.step("pause", app.client.execution(ctx.execution_id).pause)
        return await ctx.step("pay", app.bank.charge, 1)

    async with app.serve(code):
        execution = await app.start()
        await event(execution, "StepSucceeded", "main.pause@1")
        assert app.bank.calls == []
        if not restart:
            await execution.resume()
            await result(execution)
    if restart:
        async with app.serve(code):
            await execution.resume()
            await result(execution)
    assert app.bank.calls == [1]


@pytest.mark.parametrize(("on_failure", "halt"), [("suspend", "StepSuspended"), (None, "WorkflowFailed")])
async def test_redrive_retries_the_failed_step(app, on_failure, halt):
    failures = [Failure("DOWN")]

    def ship():
        if failures:
            raise failures.pop()
        return "shipped"

    async def code(_, ctx):
        await ctx.step("pay", app.bank.charge, 1)
        return await ctx.step("ship", ship, retry=ONCE, on_failure=on_failure)

    async with app.serve(code):
        execution = await app.start()
        await event(execution, halt)
        await execution.redrive()
        assert await execution.result() == "shipped"
    assert app.bank.calls == [1]


@pytest.mark.parametrize("option", ["max_idle_functions", "park_after"])
async def test_idle_function_parks(app, option):
    async def code(_, ctx):
        return await ctx.wait_for_signal("go", GO)

    async with app.serve(code, GO, worker=app.worker(**{option: 0})):
        execution = await app.start()
        await event(execution, "StepSucceeded", "main.@1")
        await execution.signal("go", 1)
        assert await result(execution) == 1


async def test_long_sleep_parks_at_once(app):
    async def code(_, ctx):
        await ctx.scope("inner", lambda: ctx.sleep("rest", "1h"))

    async with app.serve(code):
        await event(await app.start(), "StepSucceeded", "main.@1")


@pytest.mark.parametrize(
    ("operation", "message"),
    [
        (lambda ctx: ctx.step("outer", lambda: ctx.now(), retry=ONCE), "uses the function's ctx"),
        (lambda ctx: ctx.publish("large", "x" * (3 << 20)), "the input of main.large@1 has 3145730 bytes"),
        (lambda ctx: ctx.step("never", lambda: 1, retry={"max_attempts": 0}), "max_attempts"),
    ],
)
async def test_misuse_suspends_the_function(app, operation, message):
    async def code(_, ctx):
        await ctx.step("pay", app.bank.charge, 1, compensate=REFUND)
        await asyncio.gather(operation(ctx), return_exceptions=True)

    async with app.serve(code):
        execution = await app.start()
        error = (await event(execution, "StepSuspended"))["error"]
        await event(execution, "StepSucceeded", "main.pay@1")
    assert error["code"] == "FUNCTION_INVALID" and message in error["message"]
    assert app.bank.charges == [1]


async def test_loop_that_never_yields_fails_its_attempt(app, monkeypatch):
    interrupted = threading.Event()

    async def code(_, ctx):
        if interrupted.is_set():
            return await ctx.step("pay", app.bank.charge, 1)
        try:
            monkeypatch.setattr(runner, "BLOCKED_TICKS", 2)
            while True:
                pass
        finally:
            monkeypatch.undo()
            interrupted.set()

    assert await app.run(code) == 1
    assert "without awaiting a step" in (await event(app.execution, "StepAttemptFailed"))["error"]["message"]


async def test_redrive_logs_the_warnings_of_the_node(app, caplog):
    steps = "[{id: a, sleep: 1h}, {id: b, await: {signal: go, timeout: 1ms}}]"
    await app.client.deploy(f"name: {app.name}\nversion: 1.0.0\nsignals: {{go: {{}}}}\nsteps: {steps}")
    execution = await app.start()
    await event(execution, "WorkflowFailed")
    await execution.redrive("b")
    assert "also run again: `a`" in caplog.text
