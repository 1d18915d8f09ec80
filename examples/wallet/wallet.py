from dataclasses import dataclass

from lossy import LoseFirstAnswer
from orbit_sdk import Failure, Worker
from orbit_sdk.postgres import Database
from psycopg import Connection
from psycopg_pool import ConnectionPool

worker = Worker("127.0.0.1:7401", slots=8, interceptors=[LoseFirstAnswer()])
db = Database(ConnectionPool(max_size=8, open=True))  # Connects as psql does.


@dataclass
class Entry:
    wallet: str
    cents: int


def book(tx: Connection, wallet: str, cents: int) -> int:
    row = tx.execute("UPDATE wallets SET cents = cents + %s WHERE id = %s RETURNING cents", (cents, wallet)).fetchone()
    if row is None:
        raise Failure("NO_WALLET", f"there is no wallet {wallet}", retryable=False)
    return int(row[0])


@worker.task("wallet.debit")
@db.transaction
def debit(payment: Entry, tx: Connection) -> Entry:
    if book(tx, payment.wallet, -payment.cents) < 0:
        raise Failure("NO_FUNDS", retryable=False)  # Any exception rolls back.
    return Entry(payment.wallet, -payment.cents)


@worker.task("wallet.credit")
@db.transaction
def credit(payment: Entry, tx: Connection) -> Entry:
    book(tx, payment.wallet, payment.cents)
    return payment


@worker.task("wallet.reverse")
@db.compensation
def reverse(booked: Entry, tx: Connection) -> None:
    book(tx, booked.wallet, -booked.cents)


if __name__ == "__main__":
    worker.run()
