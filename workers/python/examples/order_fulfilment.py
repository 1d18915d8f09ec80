"""The tasks of examples/order-fulfilment/order-fulfilment.yaml. Usage: order_fulfilment.py [HOST:PORT…]"""

import sys
from dataclasses import dataclass

from orbit_sdk import Context, Failure, Worker

worker = Worker(sys.argv[1:] or "127.0.0.1:7401", id="shop-1")
applied: set[str] = set()


@dataclass
class Order:
    order: str


@dataclass
class Item(Order):
    sku: str


@dataclass
class Payment(Order):
    cents: int


@dataclass
class Shipment(Order):
    country: str


@dataclass
class Mail(Order):
    to: str


async def call_service(request: Order, ctx: Context) -> None:
    """Stands in for an external service, which uses the idempotency key to ignore a repeated request."""
    if ctx.idempotency_key not in applied:
        applied.add(ctx.idempotency_key)
        print(ctx.task, request, flush=True)


@worker.task("stock.reserve")
async def reserve(item: Item, ctx: Context) -> dict[str, str]:
    await call_service(item, ctx)
    return {"reservation": f"{item.order}/{item.sku}"}


@worker.task("stock.release")
async def release(item: Item, ctx: Context) -> None:
    await call_service(item, ctx)


@worker.task("payments.charge")
async def charge(payment: Payment, ctx: Context) -> dict[str, str]:
    await call_service(payment, ctx)
    return {"charge": f"charge-{payment.order}"}


@worker.task("payments.refund")
async def refund(payment: Payment, ctx: Context) -> None:
    await call_service(payment, ctx)


@worker.task("shipping.book")
async def book(shipment: Shipment, ctx: Context) -> dict[str, str]:
    if shipment.country not in ("DE", "FR", "NO", "SE"):
        raise Failure("DESTINATION_REFUSED", f"no parcels to {shipment.country}", retryable=False)
    await call_service(shipment, ctx)
    return {"parcel": f"parcel-{shipment.order}"}


@worker.task("shipping.cancel")
async def cancel(order: Order, ctx: Context) -> None:
    await call_service(order, ctx)


@worker.task("mail.confirm")
async def confirm(mail: Mail, ctx: Context) -> None:
    await call_service(mail, ctx)


if __name__ == "__main__":
    worker.run()
