from dataclasses import dataclass
from uuid import uuid4

import bank
from orbit_sdk import Context, Failure, Worker

worker = Worker("127.0.0.1:7401")


@dataclass
class Payment:
    customer: str
    cents: int


@worker.task("bank.charge")
def charge(payment: Payment, ctx: Context) -> None:
    bank.charge(payment.customer, payment.cents, key=str(uuid4()))  # The bug: a new key for each attempt.
    if ctx.attempt == 1:  # Pretend that the bank's first answer is lost.
        raise Failure("CONNECTION_LOST", unknown=True)


@worker.task("bank.refund")
def refund(request: dict[str, str]) -> None:
    bank.refund(request["charge"])


if __name__ == "__main__":
    worker.run()
