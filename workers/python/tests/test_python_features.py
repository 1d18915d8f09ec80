"""Features of the language and details of the interpreter on which the SDK depends. No test needs a node."""

import asyncio
import runpy
from dataclasses import dataclass
from typing import TYPE_CHECKING

import pytest
from orbit_sdk import _json, testing
from orbit_sdk._functions.outer_writes import may_write_outside, plainly_writes_when_resumed
from test_function_replay import Run

if TYPE_CHECKING:
    from decimal import Decimal

    from orbit_sdk import Context, FunctionContext


@dataclass
class Cart:
    total: int = 0


async def test_handler_annotations_may_name_types_of_the_type_checker():
    def handler(cart: Cart, call: Context | None = None) -> Decimal:
        return [cart, call.attempt]

    assert await testing.run(handler, {"total": 5}) == [Cart(5), 1]


async def test_input_type_must_exist():
    def handler(cents: list[Decimal]): ...

    with pytest.raises(NameError, match="Decimal"):
        await testing.run(handler, [])


def test_function_annotations_may_name_types_of_the_type_checker():
    def price(cents: int, ctx: Context) -> Cart: ...

    async def code(_: None, ctx: FunctionContext) -> int:
        return (await ctx.step("price", price, 1)).total

    assert Run(code).resolve("main.price@1", b'{"total":7}').advance().output == 7


async def test_replay_runs_inside_a_task_of_another_loop():
    async def code(_, ctx):
        return await ctx.step("one", abs, 1)

    task = asyncio.current_task()
    assert Run(code).resolve("main.one@1", b"1").advance().output == 1
    assert asyncio.current_task() is task


def test_eager_task_starts_like_any_other():
    async def code(_, ctx):
        async def note():
            order.append("task")

        order = []
        task = asyncio.create_task(note(), eager_start=True)
        order.append("main")
        await task
        return order

    assert Run(code).output == ["main", "task"]


def test_cancelled_task_group_stops_its_steps():
    async def code(_, ctx):
        async with asyncio.TaskGroup() as group:
            group.create_task(ctx.sleep("long", "1d"))
            await ctx.sleep("short", "1s")
            group.cancel()
        return "done"

    run = Run(code).resolve("main.short@1").advance()
    assert (run.output, run.steps["main.long@1"].error_code) == ("done", "STEP_CANCELLED")


def load(tmp_path, source):
    (path := tmp_path / "lazy_code.py").write_text(source)
    return runpy.run_path(str(path))


@pytest.mark.parametrize(
    ("statement", "call"), [("import time", "time.time"), ("from secrets import token_hex", "token_hex")]
)
def test_lazy_import_does_not_hide_a_forbidden_call(tmp_path, statement, call):
    names = load(tmp_path, f"lazy {statement}\nasync def code(_, ctx):\n    return {call}()\n")
    with pytest.raises(TypeError, match="outside a step"):
        Run(names["code"])


def test_lazy_import_does_not_hide_a_helper(tmp_path, monkeypatch):
    (tmp_path / "lazy_helper.py").write_text("def add(items):\n    items.append(1)\n")
    monkeypatch.syspath_prepend(tmp_path)
    names = load(tmp_path, "lazy from lazy_helper import add\ndef body(items):\n    return lambda: add(items)\n")
    assert may_write_outside(names["body"]([]))


def test_unused_lazy_import_may_be_missing(tmp_path):
    source = "lazy import missing_module\nasync def code(input, ctx):\n    return input and missing_module.call()\n"
    assert Run(load(tmp_path, source)["code"]).replay.failure is None


def test_merged_loads_do_not_hide_a_change():
    async def assign(cart, value):
        await asyncio.sleep(0)
        cart.total = value

    coroutine = assign(Cart(), 1)
    coroutine.send(None)
    assert plainly_writes_when_resumed(coroutine)
    coroutine.close()


def test_inner_function_uses_only_the_attributes_that_it_names():
    def body():
        result = {}
        result["read"] = lambda: cart.total
        return result

    cart = Cart()
    assert not may_write_outside(body)


def test_frozendict_is_encoded_like_a_dict():
    assert _json.encode(_json.replace_binary(frozendict(a=b"12"), len)) == b'{"a":2}'
