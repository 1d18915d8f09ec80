"""The static types of results. Nothing runs this file; the lint checks it with mypy."""

from dataclasses import dataclass
from decimal import Decimal
from functools import partial
from typing import Any, TypedDict, assert_type

from orbit_sdk import Context, FunctionContext, Signal, Task

Json = int | float | str | list[Any] | dict[str, Any] | None


@dataclass
class Item:
    cents: int


class Row(TypedDict):
    cents: int


def price(cents: int, dry_run: bool = False) -> Decimal:
    return Decimal(cents)


async def fetch(cents: int, ctx: Context) -> Item:
    return Item(cents)


def describe(fields: dict[str, Any]) -> Item:
    return Item(fields["cents"])


async def annotation_keeps_the_type(ctx: FunctionContext) -> None:
    async def body() -> Item:
        return Item(1)

    assert_type(await ctx.step("a", price, 1), Decimal)
    assert_type(await ctx.step("a", partial(price, 1)), Decimal)
    assert_type(await ctx.step("a", fetch, 1), Item)
    assert_type(await ctx.step("a", describe, {"cents": 1}), Item)
    assert_type(await ctx.scope("a", body), Item)


async def lambda_has_the_json_type(ctx: FunctionContext) -> None:
    assert_type(await ctx.step("a", lambda: price(1)), str)
    assert_type(await ctx.step("a", lambda cents: price(cents), 1), str)
    assert_type(await ctx.step("a", lambda: Item(1)), Json)
    assert_type(await ctx.step("a", lambda: [price(1)]), Json)
    assert_type(await ctx.scope("a", lambda: ctx.step("a", price, 1)), str)


async def lambda_keeps_a_json_type(ctx: FunctionContext, rows: list[Row]) -> dict[str, int]:
    assert_type(await ctx.step("a", lambda: rows), list[Row])
    assert_type(await ctx.step("a", lambda cents: str(cents), 1), str)
    assert_type(await ctx.scope("a", lambda: ctx.sleep("a", 1)), None)
    totals = await ctx.step("a", lambda: {"net": 1})
    totals["tax"] = 2
    return totals


async def wrong_input_is_refused(ctx: FunctionContext, task: Task[int, int], signal: Signal[int, int]) -> None:
    await ctx.start("a", task, "text")  # type: ignore[misc]
    _: Signal[object, int] = signal  # type: ignore[assignment]
