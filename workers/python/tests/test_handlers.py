from __future__ import annotations

import asyncio
import functools
import sys
from dataclasses import dataclass, field
from datetime import date
from enum import Enum
from typing import Literal, NotRequired, TypedDict

import pydantic
import pytest
from orbit_sdk import Context, Tls, Worker, testing
from support import failure


class Currency(Enum):
    EUR = "eur"


class Note(TypedDict):
    text: str
    level: NotRequired[Literal[1, 2]]


@dataclass
class Item:
    cents: int
    currency: Currency | None = None
    parts: list[Item] = field(default_factory=list)
    notes: dict[str, Note] = field(default_factory=dict)


class Booking(pydantic.BaseModel, strict=True):
    day: date


async def echo(item: Item):
    return item


async def test_nested_input_is_decoded_and_unknown_fields_are_ignored():
    value = {"cents": 2**53 + 1, "currency": "eur", "parts": [{"cents": 2.0}], "notes": {"a": {"text": "é"}}, "x": 1}
    assert await testing.run(echo, value) == Item(2**53 + 1, Currency.EUR, [Item(2)], {"a": {"text": "é"}})


@pytest.mark.parametrize(
    ("value", "message"),
    [
        (None, "input: expected an object, got null"),
        ({}, "input.cents: required"),
        ({"cents": True}, "input.cents: expected an integer"),
        ({"cents": 1.5}, "input.cents: expected an integer"),
        ({"cents": 1, "parts": [{"cents": "1"}]}, "input.parts[0].cents"),
        ({"cents": 1, "currency": "usd"}, "input.currency: expected one of ['eur']"),
        ({"cents": 1, "notes": {"a": {"text": "", "level": True}}}, "input.notes.a.level"),
    ],
)
async def test_invalid_input_names_the_field(value, message):
    error = await failure(echo, value)
    assert (error.code, error.retryable, error.unknown) == ("INVALID_INPUT", False, False)
    assert message in error.message


async def test_pydantic_models_are_validated():
    def book(booking: Booking):
        return booking

    assert await testing.run(book, {"day": "2030-01-02"}) == Booking(day=date(2030, 1, 2))
    assert "input.day" in (await failure(book, {"day": "soon"})).message


async def test_a_dataclass_with_a_date_can_be_read_and_returned():
    @dataclass
    class Stay:
        day: date

    def book(day: date):
        return Stay(day)

    assert await testing.run(book, date(2030, 1, 2)) == Stay(date(2030, 1, 2))


async def test_partials_and_callable_objects_keep_their_input_type():
    class Service:
        async def __call__(self, item: Item, ctx):
            return item.cents + ctx.attempt

    assert await testing.run(Service(), {"cents": 1}, attempt=2) == 3
    assert await testing.run(functools.partial(Service.__call__, None), {"cents": 1}) == 2


@pytest.mark.parametrize("output", [float("nan"), object(), "\ud800"], ids=["nan", "object", "surrogate"])
async def test_output_must_be_json(output):
    error = await failure(lambda _: output)
    assert (error.code, error.retryable, error.unknown) == ("INVALID_OUTPUT", False, True)


async def test_exiting_fails_only_the_task():
    async def leave(_):
        sys.exit(3)

    error = await failure(leave)
    assert (error.code, error.message, error.retryable, error.unknown) == (
        "UNHANDLED_ERROR",
        "SystemExit: 3",
        True,
        True,
    )


async def test_a_timeout_stops_both_kinds_of_handler():
    async def wait(_):
        await asyncio.Event().wait()

    assert (await failure(wait, timeout=0.01)).code == "STOPPED"
    assert (await failure(lambda _, ctx: ctx.sleep(60), timeout=0.01)).code == "STOPPED"


async def test_heartbeats_are_recorded():
    heartbeats = []
    await testing.run(lambda _, ctx: ctx.heartbeat(ctx.last_details + 1), last_details=4, heartbeats=heartbeats)
    assert heartbeats == [5]


@pytest.mark.parametrize(
    ("mistake", "message"),
    [
        (lambda: Worker(slots=0), "slots must be"),
        (lambda: Worker(slots=2**31), "slots must be"),
        (lambda: Worker([]), "expected gRPC addresses"),
        (lambda: Worker("http://127.0.0.1:7401"), "without a scheme"),
        (lambda: Worker(token="two\nlines"), "one word"),
        (lambda: Worker(tls=Tls(ca=__file__)), "not a PEM file"),
        (lambda: Tls(cert="cert.pem"), "both cert and key"),
        (lambda: Worker().task(echo), "needs a name"),
        (lambda: Worker().task("a")(lambda: None), "a handler takes"),
        (lambda: list(map(Worker().task("a"), [echo, echo])), "already has a handler"),
    ],
)
def test_configuration_errors_are_immediate(mistake, message):
    with pytest.raises((TypeError, ValueError), match=message):
        mistake()


def defaulted(cents, dry_run=False):
    return dry_run


def annotated(cents, attempt: Context | None = None):
    return attempt.attempt


def third(cents, dry_run=False, ctx=None):
    return [dry_run, ctx.attempt]


@pytest.mark.parametrize(
    ("handler", "output"),
    [
        (defaulted, False),
        (lambda cents, number=7: number, 7),
        (round, 1),
        (annotated, 3),
        (lambda cents, context=None: context.attempt, 3),
        (lambda cents, anything: anything.attempt, 3),
        (lambda *arguments: arguments[1].attempt, 3),
        (third, [False, 3]),
    ],
)
async def test_parameter_with_a_default_gets_the_context_only_if_it_asks(handler, output):
    assert await testing.run(handler, 1, attempt=3) == output
