"""Declared edits of code that reads what a listener writes."""

import asyncio
import json

import pytest
from function_support import event
from orbit_sdk import Signal
from orbit_sdk._functions.history import History
from orbit_sdk._functions.journal import Journal
from test_function_replay import Run, echo

PRICE, CLOSE = Signal("price", int), Signal("close")
USES = [PRICE, CLOSE]


def subscription(late=None, *, in_scope=False):
    async def code(_, ctx):
        async def listen():
            nonlocal price
            while True:
                price = await ctx.wait_for_signal("price", PRICE)

        async def month(number):
            nonlocal total
            await ctx.step("deliver", echo, number)
            if late:
                await ctx.step("track", echo, number, late=late)
            total += price
            await ctx.publish("total", total)
            await ctx.step("bill", echo, total)

        price, total = 10, 0
        asyncio.create_task(listen())
        for number in range(2):
            await (ctx.scope("month", lambda number=number: month(number)) if in_scope else month(number))
        await ctx.wait_for_signal("close", CLOSE)
        await ctx.sleep("pause", 0.01)
        return total

    return code


@pytest.mark.parametrize("in_scope", [False, True])
@pytest.mark.parametrize("late", ["skip", "run"])
async def test_code_after_a_late_step_sees_no_later_signal(app, either, late, in_scope):
    old = subscription(in_scope=in_scope)
    await app.run_until("main.close@1", old, *USES)
    await app.execution.signal("price", 99)
    await app.execution.signal("close")
    assert await app.resume(subscription(late, in_scope=in_scope), *USES, worker=either) == 20


def finish_all(run):
    while keys := [key for key in run.open() if "price" not in key and "close" not in key]:
        run.resolve(keys[0]).advance()
    return run


def test_late_step_without_a_mark_keeps_its_place_in_the_history():
    async def code(_, ctx):
        price = asyncio.create_task(ctx.wait_for_signal("price", PRICE))
        if is_new:
            await ctx.step("track", echo, 1, late="run")
        seen = price.done()
        await ctx.wait_for_signal("close", CLOSE)
        return seen

    is_new = False
    run = Run(code, uses=USES).resolve("main.price@1", b"99").resolve("main.close@1")
    is_new = True
    run.activate(code, uses=USES).resolve("main.track@1", b"1")
    assert run.activate(code, uses=USES).output is False
    record = run.steps["main.track@1"]
    record.spec = record.spec.replace(b" (late)", b"")
    assert run.activate(code, uses=USES).output is True


@pytest.mark.parametrize("late", ["skip", "run"])
def test_late_wait_in_the_background_holds_nothing_back(late):
    async def code(_, ctx):
        if is_new:
            asyncio.create_task(ctx.wait_for_signal("price", PRICE, late=late))
        await ctx.step("first", echo, 1)
        if is_new:
            await ctx.step("track", echo, 1, late=late)
        await ctx.step("second", echo, 2)
        await ctx.wait_for_signal("close", CLOSE)
        return "closed"

    is_new = False
    run = finish_all(Run(code, uses=USES))
    is_new = True
    finish_all(run.activate(code, uses=USES))
    assert json.loads(run.steps["main.price@1"].spec)["kind"] == "await"
    assert run.resolve("main.close@1").advance().output == "closed"


@pytest.mark.parametrize("during", ["survey", "close"])
async def test_retiring_a_step_that_a_signal_has_overlapped_diverges(app, during):
    async def code(_, ctx):
        async def listen():
            nonlocal price
            while True:
                price = await ctx.wait_for_signal("price", PRICE)

        price = 10
        asyncio.create_task(listen())
        if has_survey:
            await ctx.step("survey", surveyed.wait)
        agreed = price
        await ctx.wait_for_signal("close", CLOSE)
        return agreed

    has_survey, surveyed = True, asyncio.Event()
    async with app.serve(code, *USES):
        app.execution = execution = await app.start()
        if during == "close":
            surveyed.set()
        await event(execution, "StepAdded", f"main.{during}@1")
        await execution.signal("price", 99)
        await event(execution, "StepAdded", "main.price@2")
        surveyed.set()
        await event(execution, "StepAdded", "main.close@1")
    has_survey = False
    await execution.signal("close")
    if during == "close":
        assert await app.resume(code, *USES, retired=["survey"]) == 10
        return
    async with app.serve(code, *USES, retired=["survey"]):
        error = (await event(execution, "StepSuspended"))["error"]
    assert error["code"] == "FUNCTION_DIVERGED" and 'keep "survey"' in error["message"]
    has_survey = True
    assert await app.redrive(code, *USES) == 99


@pytest.mark.parametrize("is_overlapped", [True, False])
def test_check_finds_an_overlap_that_an_older_sdk_has_not_recorded(is_overlapped):
    signal = {"type": "StepSucceeded", "step": "main.price@1"}
    survey = {"type": "StepAdded", "step": "main.survey@1", "spec": {"kind": "inline"}}
    events = [
        {"type": "StepScheduled", "step": "main.@1", "idempotency_key": "seed"},
        {"type": "StepAdded", "step": "main.price@1", "spec": {"kind": "await"}},
        *([survey, signal] if is_overlapped else [signal, survey]),
        {"type": "StepSucceeded", "step": "main.survey@1"},
    ]
    history, retired = History(), frozenset(["survey"])
    for seq, it in enumerate(events, 1):
        history.apply(it | {"seq": seq, "timestamp_ms": 0})
    [(_, steps)] = history.open_functions()
    assert bool(Journal("main", steps, retired).describe_retired_overlap(retired)) == is_overlapped
