"""The fixture that cluster-tests/postgres/README.md specifies."""

import asyncio
import json
import os
import sys
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

import psycopg
from orbit_sdk import Failure, Worker, current_context, testing
from orbit_sdk.postgres import Database
from psycopg_pool import AsyncConnectionPool, ConnectionPool

URL = os.environ["DATABASE_URL"]
SLOTS = int(os.environ["ORBIT_SLOTS"])
IS_POOLED = "POOLED" in os.environ
OPTIONS: dict[str, Any] = {"min_size": 1, "max_size": SLOTS, "kwargs": {"prepare_threshold": None} if IS_POOLED else {}}
ISOLATION = psycopg.IsolationLevel.SERIALIZABLE if IS_POOLED else None


@dataclass
class Script:
    run: list[str] = field(default_factory=list)
    undo: list[str] = field(default_factory=list)
    mode: str = ""
    note: str = ""


def output_of(script: Script) -> Any:
    if script.mode == "refuse":
        raise Failure("REFUSED", retryable=False)
    if script.mode == "defer" and (ctx := current_context()):
        ctx._deferral.has_token = True
        return ctx.defer()
    return {"nan": float("nan"), "surrogate": "\ud800", "null": None}.get(script.mode, script)


async def apply(script: Script, tx: psycopg.AsyncConnection[Any]) -> Any:
    with suppress(psycopg.Error if script.mode == "swallow" else ()):  # type: ignore[arg-type]
        for statement in script.run:
            await tx.execute(statement)
    return output_of(script)


async def revert(script: Script, tx: psycopg.AsyncConnection[Any]) -> str:
    for statement in script.undo:
        await tx.execute(statement)
    return f"undid {script.note}"


def apply_sync(script: Script, tx: psycopg.Connection[Any]) -> Any:
    with suppress(psycopg.Error if script.mode == "swallow" else ()):  # type: ignore[arg-type]
        for statement in script.run:
            tx.execute(statement)
    return output_of(script)


def revert_sync(script: Script, tx: psycopg.Connection[Any]) -> str:
    for statement in script.undo:
        tx.execute(statement)
    return f"undid {script.note}"


async def async_handlers() -> dict[str, Any]:
    pool = AsyncConnectionPool(URL, open=False, configure=lambda tx: tx.set_isolation_level(ISOLATION), **OPTIONS)
    await pool.open()
    db = Database(pool)

    async def plain(script: Script) -> Any:
        async with pool.connection() as tx, tx.transaction():
            return await apply(script, tx)

    return {"apply": db.transaction(apply), "revert": db.compensation(revert), "plain": plain}


def sync_handlers() -> dict[str, Any]:
    db = Database(ConnectionPool(URL, open=True, configure=lambda tx: tx.set_isolation_level(ISOLATION), **OPTIONS))
    return {"apply": db.transaction(apply_sync), "revert": db.compensation(revert_sync)}


async def main() -> None:
    handlers = sync_handlers() if "--sync" in sys.argv else await async_handlers()
    if addresses := os.environ.get("ORBIT_ADDRESSES"):
        worker = Worker(addresses, id=os.environ["ORBIT_WORKER_ID"], slots=SLOTS)
        for name, handler in handlers.items():
            worker.task(name)(handler)
        return await worker.serve()
    while line := await asyncio.to_thread(sys.stdin.readline):
        call = json.loads(line)
        try:
            outcome = {"output": await testing.run(handlers[call["task"]], call["input"], idempotency_key=call["key"])}
        except Failure as error:
            outcome = {name: getattr(error, name) for name in ("code", "message", "retryable", "unknown")}
        print(json.dumps(outcome, default=vars), flush=True)


if __name__ == "__main__":
    asyncio.run(main())
