"""Values that must be the same in each replay, and edits that change no effect."""

import asyncio
import os
import subprocess
import sys
from dataclasses import dataclass, field, make_dataclass
from functools import partial
from types import SimpleNamespace
from uuid import UUID, uuid4

import pytest
from function_support import CHARGE, REFUND, event, result
from orbit_sdk import Done, Failure, OrbitError, Signal, testing
from pydantic import BaseModel, Field, create_model
from trip_functions import ticket

GO = Signal("go")


@dataclass(frozen=True)
class Line:
    id: UUID = field(default_factory=uuid4)


@dataclass
class Note:
    id: str | None = None
    lock: object = field(default_factory=object, init=False)

    def __post_init__(self):
        self.id = self.id or uuid4().hex


class Order(BaseModel):
    lines: list[Line]
    id: UUID = Field(default_factory=uuid4)
    day: int = Field(default_factory=lambda: Clock.day)


class Clock:
    day = 1


async def test_generated_defaults_have_one_value_per_run(app, monkeypatch):
    seen, noted = [], Signal("noted", Note)

    async def code(order: Order, ctx):
        note = await ctx.wait_for_signal("note", noted)
        seen.append((order.id, order.lines[0].id, note.id, order.day))
        await ctx.wait_for_signal("go", GO)

    for _ in range(2):
        monkeypatch.setattr(Clock, "day", 1)
        execution = await app.run_until("main.note@1", code, GO, noted, input={"lines": [{}]})
        await execution.signal("noted", {})
        async with app.serve(code, GO, noted):
            await event(execution, "StepAdded", "main.go@1")
        monkeypatch.setattr(Clock, "day", 2)
        await execution.signal("go")
        await app.resume(code, GO, noted)
    first, second = dict.fromkeys(seen)
    assert len(seen) == 4 and {*first} & {*second} == {1} and isinstance(first[0], UUID)


def test_both_runs_of_a_case_generate_the_same_default():
    testing.run_case(ticket, {"input": {}, "expect": {"status": "completed"}})


def test_set_has_the_same_json_in_each_process():
    program = (
        "import pydantic, orbit_sdk._json as it; tags = set('abcdefgh');"
        "print(it.encode([tags, pydantic.create_model('M', tags=(set[str], ...))(tags=tags), {8, 1}]).decode())"
    )
    environment = os.environ | {"PYTHONPATH": os.pathsep.join(sys.path), "PYTHONHASHSEED": "random"}
    tags = '["a","b","c","d","e","f","g","h"]'
    assert subprocess.check_output([sys.executable, "-c", program], env=environment, text=True).strip() == (
        f'[{tags},{{"tags":{tags}}},[8,1]]'
    )


async def flag(ctx, pay):
    paid = False

    async def body():
        nonlocal paid
        await pay()
        paid = True

    await ctx.scope("checkout", body)
    return paid


async def without_steps(ctx, pay):
    receipts = []

    async def note():
        receipts.append(1)

    await pay()
    await ctx.scope("note", note)
    return receipts


async def early_iteration(ctx, pay):
    order = SimpleNamespace(paid=False)

    async def turn(number):
        await ctx.now()
        if number == 1:
            await pay()
            order.paid = True
        return Done(None) if number == 5 else number + 1

    await ctx.repeat("turns", 0, turn)
    return order.paid


async def one_of_several(ctx, pay):
    receipts = {}

    async def settle(receipts, number):
        await ctx.now()
        if number == 0:
            receipts[number] = await pay()

    await asyncio.gather(*(ctx.scope("part", partial(settle, receipts, number)) for number in range(3)))
    return receipts


@pytest.mark.parametrize("is_paid", [flag, without_steps, early_iteration, one_of_several])
async def test_outer_variable_of_a_block_survives_a_replay(app, is_paid):
    async def code(_, ctx):
        paid = await is_paid(ctx, lambda: ctx.call("pay", CHARGE, 1))
        await ctx.wait_for_signal("go", GO)
        await ctx.sleep("rest", 0.001)
        if not paid:
            await ctx.call("pay_later", CHARGE, 1)

    await (await app.run_until("main.go@1", code, GO)).signal("go")
    await app.resume(code, GO, worker=app.worker(max_idle_functions=0))
    assert app.bank.calls == [1]


async def test_new_none_defaults_and_a_new_published_text_need_no_declaration(app):
    def release(text, *fields):
        item = make_dataclass("Item", [(name, str | None, None) for name in ("coupon", *fields)])

        async def code(_, ctx):
            await ctx.step("pay", app.bank.calls.append, {"items": [item(), item("x")]})
            await ctx.scope("inner", lambda: ctx.step("pay", app.bank.calls.append, item()))
            await ctx.publish("status", text)
            await ctx.wait_for_signal("go", GO)

        return code

    await (await app.run_until("main.go@1", release("paid"), GO)).signal("go")
    await app.resume(release("Paid, thanks", "note", "gift"), GO)
    assert len(app.bank.calls) == 2


async def test_deploy_accepts_new_descriptions_but_no_other_schema(app):
    async def deploy(kind, description=None, **extra):
        model = create_model("Order", description=(kind, Field(description=description)), __doc__=description)
        note = Signal("note", create_model("Note", text=(str, Field(description=description)), **extra))

        async def code(order: model, ctx) -> model:
            return order

        worker = app.worker()
        child = worker.function(f"{app.name}_child", uses=[CHARGE])(code)
        return await app.client.deploy(worker.function(app.name, uses=[child, note])(code))

    await deploy(int)
    assert "keeps its registered document" in (await deploy(int, "in cents", author=(str | None, None)))[-1]
    for changed in (deploy(str), deploy(int, author=(str, ...))):
        with pytest.raises(OrbitError, match="DEFINITION_CONFLICT"):
            await changed


async def test_stable_keys_refuse_a_repeat_of_a_charge_that_stands(app):
    async def code(_, ctx):
        await ctx.call("pay", CHARGE, 5)

    async with app.serve(code, stable_keys=True, retain_open_items=True):
        execution = await app.client.start(app.name, id=app.name)
        await result(execution)
        await execution.delete()
        with pytest.raises(OrbitError, match="may still be in effect"):
            await app.client.start(app.name, id=app.name)
    for flag in ("stable_keys", "retain_open_items"):
        with pytest.raises(OrbitError, match="DEFINITION_CONFLICT"):
            await app.client.deploy(app.worker().function(app.name, uses=app.uses(), **{flag: True})(code))


async def test_stable_keys_charge_again_after_a_refund(app):
    stock = [True, False]

    def reserve(_):
        if not stock.pop():
            raise Failure("SOLD_OUT", retryable=False)

    async def code(_, ctx):
        await ctx.call("pay", CHARGE, 5, compensate=REFUND)
        await ctx.step("reserve", reserve, None)

    async with app.serve(code, stable_keys=True):
        first = await app.client.start(app.name, id=app.name)
        await event(first, "WorkflowFailed")
        await first.delete()
        await result(await app.client.start(app.name, id=app.name))
    assert len(app.bank.keys) == 2
    assert app.bank.charges == [5]


async def test_old_workers_pass_on_the_runs_of_a_newer_one(app):
    async def old(_, ctx):
        await ctx.wait_for_signal("go", GO)

    async def new(_, ctx):
        await ctx.step("fraud", app.bank.charge, 1, late="skip")
        await ctx.wait_for_signal("go", GO)

    async with app.serve(new, GO):
        executions = [await app.start() for _ in range(10)]
        for execution in executions:
            await event(execution, "StepAdded", "main.go@1")
    async with app.serve(old, GO), app.serve(old, GO), app.serve(new, GO):
        await asyncio.gather(*(it.signal("go") for it in executions))
        await asyncio.gather(*map(result, executions))
    assert app.bank.calls == [1] * 10
