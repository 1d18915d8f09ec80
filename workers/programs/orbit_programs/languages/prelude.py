"""The worker, types and bodies that all generated Python programs share. It is copied beside their module."""

import json
import os
import secrets
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Any

from orbit_sdk import Failure, Function, FunctionContext, OrbitError, Signal, SyncClient, Worker, current_context

Code = Callable[[Any, FunctionContext], Awaitable[int]]

ADDRESS = os.environ.get("PROGRAMS_ADDRESS", "127.0.0.1:7401")
DUE = datetime(2030, 1, 2, tzinfo=UTC)

worker = Worker(
    ADDRESS,
    slots=int(os.environ.get("PROGRAMS_SLOTS", "1")),
    id=os.environ.get("PROGRAMS_WORKER"),
    session_file=os.environ.get("PROGRAMS_SESSION"),
)
functions: list[Function[Any, int]] = []


@dataclass
class Order:
    run: int
    value: int
    id: str = ""


@dataclass
class NumberedOrder(Order):
    id: str = field(default_factory=lambda: secrets.token_hex(6))


@dataclass
class DescribedOrder(Order):
    """An order of a customer."""


@dataclass
class DescribedNumberedOrder(NumberedOrder):
    """An order of a customer."""


@dataclass
class Charge:
    label: str
    value: int
    order: str


@dataclass
class Charge2(Charge):
    note: str | None = None


@dataclass
class Quote:
    value: int
    due: datetime


@dataclass
class Cart:
    amounts: list[int] = field(default_factory=list)

    def deposit(self, amount: int) -> None:
        self.amounts.append(amount)


def _record(**effect: object) -> None:
    task = current_context()
    assert task
    line = json.dumps({"execution": task.execution_id, "key": task.idempotency_key, **effect})
    with open(os.environ["PROGRAMS_LEDGER"], "ab", buffering=0) as ledger:
        ledger.write(f"{line}\n".encode())


@worker.task("charge")
def charge(input: Charge) -> int:
    _record(label=input.label, value=input.value, order=input.order)
    return (input.value * 31 + 7) % 9973


def charge2(input: Charge2) -> int:
    return charge(input)


def charge_unless(input: Charge, dry_run: bool = False) -> int:
    return 0 if dry_run else charge(input)


@worker.task("quote")
def quote(input: Charge) -> Quote:
    return Quote(charge(input), DUE)


def decline(input: Charge) -> int:
    charge(input)
    raise Failure("DECLINED", retryable=False)


@worker.task("refund")
def refund(step: dict[str, Any]) -> None:
    _record(refunds=step["idempotency_key"])


left, right, note, go, stop, item = (Signal(name, int) for name in ("left", "right", "note", "go", "stop", "item"))
vote, bid, spare, part = (Signal(name, int) for name in ("vote", "bid", "spare", "part"))
dated = Signal("dated", Quote)


def program(name: str, retired: Sequence[str]) -> Callable[[Code], None]:
    """Registers a function. A refusal must not keep the other programs from running."""
    signals = (left, right, note, go, stop, item, vote, bid, spare, part, dated)
    register = worker.function(name, uses=[charge, quote, refund, *signals], retired=retired)

    def decorate(code: Code) -> None:
        try:
            functions.append(register(code))
        except (TypeError, ValueError) as error:
            message = str(error)

            async def refused(order: Order, ctx: FunctionContext) -> int:
                raise Failure("REFUSED", message)

            functions.append(register(refused))

    return decorate


def serve() -> None:
    errors = {}
    with SyncClient(ADDRESS) as client:
        for function in functions if os.environ["PROGRAMS_DEPLOY"] else ():
            try:
                client.deploy(function)
            except OrbitError as error:
                errors[function.name] = str(error)
    print(json.dumps(errors), flush=True)
    input()
    worker.run()
