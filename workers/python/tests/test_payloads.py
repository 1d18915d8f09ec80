"""Constraints, unions, and outputs that JSON could lose."""

import json
import math
from dataclasses import dataclass
from datetime import date
from decimal import Decimal
from enum import Enum
from typing import Annotated, Literal, NotRequired, TypedDict
from uuid import UUID

import pydantic
import pytest
from annotated_types import MinLen
from orbit_sdk import _json, testing
from pydantic import Base64Bytes, BeforeValidator, Field, PositiveInt
from support import echo, failure


@dataclass
class FullRefund:
    order: str


@dataclass
class PartialRefund:
    order: str
    cents: PositiveInt


@dataclass
class Full:
    refund: FullRefund


@dataclass
class Partial:
    refund: PartialRefund


class FullModel(pydantic.BaseModel):
    order: str


class PartialModel(FullModel):
    amount: int = Field(alias="cents")


class Line(TypedDict):
    cents: NotRequired[PositiveInt]
    count: Annotated[NotRequired[int], Field(lt=10)]


@dataclass
class Limited:
    cents: int = Field(gt=0)


@dataclass
class Aliased:
    order: Annotated[str, Field(alias="orderId")]


@pydantic.dataclasses.dataclass
class Validated:
    order: str = Field(alias="orderId")


@dataclass
class Attachment:
    content: Base64Bytes


class Colour(Enum):
    RED = "red"


@dataclass
class Cat:
    kind: Literal["cat"]


@dataclass
class Dog:
    barks: bool
    kind: Literal["dog"]


class Reading(pydantic.BaseModel):
    value: float
    extra: object = None


@pytest.mark.parametrize(
    ("annotation", "value", "path"),
    [
        (PositiveInt, -5, "input"),
        (PositiveInt, "5", "input"),
        (PositiveInt, True, "input"),
        (PositiveInt | None, 0, "input"),
        (list[PositiveInt], [1, -5], "input[1]"),
        (dict[str, PositiveInt], {"a": -5}, "input.a"),
        (dict[Annotated[str, MinLen(2)], int], {"a": 1}, "input.a"),
        (PartialRefund, {"order": "o", "cents": -5}, "input.cents"),
        (Line, {"cents": -5}, "input.cents"),
        (Line, {"count": 10}, "input.count"),
        (Limited, {"cents": -5}, "input.cents"),
        (Annotated[list[Line], MinLen(1)], [], "input"),
        (Annotated[str, Field(pattern="^o-")], "x", "input"),
    ],
)
async def test_constraints_apply_at_every_depth(annotation, value, path):
    error = await failure(echo(annotation), value)
    assert (error.code, error.retryable) == ("INVALID_INPUT", False)
    assert error.message.startswith(path)


async def test_validators_convert_and_other_metadata_is_ignored():
    assert await testing.run(echo(Annotated[int, BeforeValidator(len)]), "abc") == 3
    assert await testing.run(echo(Annotated[Line, "documentation"]), {}) == {}


@pytest.mark.parametrize(
    ("annotation", "value", "expected"),
    [
        (FullRefund | PartialRefund, {"order": "o", "cents": 5}, PartialRefund("o", 5)),
        (FullRefund | PartialRefund | None, {"order": "o", "cents": 5, "new": 1}, PartialRefund("o", 5)),
        (FullRefund | PartialRefund, {"order": "o", "new": 1}, FullRefund("o")),
        (Full | Partial, {"refund": {"order": "o", "cents": 5}}, Partial(PartialRefund("o", 5))),
        (list[FullRefund] | list[PartialRefund], [{"order": "o", "cents": 5}], [PartialRefund("o", 5)]),
        (Dog | Cat, {"kind": "cat", "barks": "never"}, Cat("cat")),
        (PartialRefund | Cat, {"kind": "cat", "cents": 5}, Cat("cat")),
        (FullModel | PartialModel, {"order": "o", "cents": 5}, PartialModel(order="o", cents=5)),
    ],
)
async def test_a_union_takes_the_best_match(annotation, value, expected):
    assert await testing.run(echo(annotation), value) == expected


async def test_an_invalid_field_does_not_turn_a_partial_refund_into_a_full_one():
    for annotation in (FullRefund | PartialRefund, FullModel | PartialModel):
        error = await failure(echo(annotation), {"order": "o", "cents": "many"})
        assert error.code == "INVALID_INPUT" and "input.cents" in error.message


@pytest.mark.parametrize(
    ("annotation", "value"),
    [
        (dict[Colour, int], {"red": 1}),
        (dict[date, list[dict[UUID, Decimal]]], {"2030-01-02": [{str(UUID(int=1)): "1.10"}]}),
        (dict[int, str], {"1": "a"}),
        (tuple[int, set[str]], [1, ["a"]]),
        (Aliased, {"orderId": "o"}),
        (Validated, {"orderId": "o"}),
        (Attachment, {"content": "/wA="}),
        (Annotated[list[Line], MinLen(1)], [{"cents": 1}]),
        (Annotated[Cat | Dog, Field(discriminator="kind")], {"kind": "dog", "barks": True}),
        (PartialModel, {"order": "o", "cents": 5}),
    ],
)
async def test_what_can_be_read_can_be_returned(annotation, value):
    assert json.loads(_json.encode(await testing.run(echo(annotation), value))) == value


@pytest.mark.parametrize(
    "output",
    [
        {1: "a", "1": "b"},
        {Colour.RED: 1, "red": 2},
        {(1, 2): 3},
        b"\xff",
        {math.inf},
        Reading(value=math.nan),
        Reading(value=1, extra=math.nan),
        lambda: None,
    ],
    ids=repr,
)
async def test_output_that_json_would_lose_is_invalid(output):
    assert (await failure(lambda _: output)).code == "INVALID_OUTPUT"
