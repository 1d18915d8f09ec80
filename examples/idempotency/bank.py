"""A bank in one SQLite file, which recognises a repeated request by its key. Run it to print the charges."""

import sqlite3
from contextlib import closing
from typing import Any


def execute(statement: str, *values: object) -> list[Any]:
    with closing(sqlite3.connect("bank.db")) as database, database:
        database.execute("CREATE TABLE IF NOT EXISTS charges (key PRIMARY KEY, customer, cents, state)")
        return database.execute(statement, values).fetchall()


def charge(customer: str, cents: int, key: str) -> None:
    execute("INSERT INTO charges VALUES (?, ?, ?, 'charged') ON CONFLICT (key) DO NOTHING", key, customer, cents)


def refund(key: str) -> None:
    execute("INSERT INTO charges VALUES (?, NULL, 0, 'void') ON CONFLICT (key) DO UPDATE SET state = 'void'", key)


if __name__ == "__main__":
    for customer, cents in execute("SELECT customer, cents FROM charges WHERE state = 'charged' ORDER BY rowid"):
        print(f"{customer} paid {cents}")
