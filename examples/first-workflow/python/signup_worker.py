"""The tasks of the workflow `signup`."""

import os
from dataclasses import dataclass

from orbit_sdk import Context, Failure, Worker

worker = Worker(os.environ.get("ORBIT_ADDRESSES", "127.0.0.1:7401"))


@dataclass
class User:
    email: str


@dataclass
class Account:
    id: str


@dataclass
class Mail:
    to: str
    account: str


@worker.task("accounts.create", version="1.0.0")
def create_account(user: User, ctx: Context) -> Account:
    # A task can arrive twice. Give the key to your database or service, so that it can ignore the repeat.
    print(f"creating an account for {user.email} with the key {ctx.idempotency_key}")
    return Account(id=f"user:{user.email}")


@worker.task("accounts.delete", version="1.0.0")
def delete_account(user: User) -> None:
    print(f"deleting the account of {user.email}")


@worker.task("mail.send", version="1.0.0")
def send_mail(mail: Mail) -> None:
    if "@" not in mail.to:
        raise Failure("BAD_ADDRESS", f"{mail.to} is not an email address", retryable=False)
    print(f"asking {mail.to} to confirm")


if __name__ == "__main__":
    worker.run()
