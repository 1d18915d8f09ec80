"""The wrappers as inline steps of durable functions, with blobs, and the misuses that only one SDK allows."""

import asyncio
import time
from dataclasses import dataclass

import psycopg
import pytest
from orbit_nodes.sandbox import ROOT, until
from orbit_postgres.programs import COMMANDS, LANGUAGES, await_status
from orbit_postgres.servers import HANG_IN_COMMIT
from orbit_sdk import BlobRef, Blobs, Client, Failure, FolderStore, FunctionContext, Worker, testing
from orbit_sdk.postgres import Database
from psycopg.rows import dict_row
from psycopg_pool import AsyncConnectionPool, ConnectionPool


@dataclass
class Payment:
    cents: int


@dataclass
class Receipt:
    cents: int
    scan: bytes | BlobRef


def check_regret(node, database):
    """The first commit of the inline step loses its answer. The function then fails, which compensates the step."""
    start = {"workflow": "regret", "execution_id": "regret", "input": {"cents": 5}}
    until("the function", lambda: node.call("/v1/executions", start).status < 300)
    database.break_commit()
    assert await_status(node, "regret", "FAILED")["error"]["message"] == "paid 5"
    assert database.run("SELECT reference, cents FROM ledger ORDER BY 2") == [("debit", -5), ("refund ff00", 5)]


def test_an_inline_step_in_python_commits_once_and_is_compensated(sandbox, database):
    node = sandbox.dev(cluster_shards=1)
    worker = Worker(node.address("grpc"), blobs=Blobs(FolderStore(sandbox.directory)))
    pool = AsyncConnectionPool(database.url("shop"), open=False, kwargs={"autocommit": True, "row_factory": dict_row})
    db = Database(pool)

    @db.transaction
    async def debit(payment: Payment, tx: psycopg.AsyncConnection) -> Receipt:
        await tx.execute("SELECT move('debit', 1, %s)", [-payment.cents])
        await tx.execute(HANG_IN_COMMIT)
        return Receipt(payment.cents, b"\xff\0")

    @worker.task("refund")
    @db.compensation
    async def refund(receipt: Receipt, tx: psycopg.AsyncConnection) -> None:
        await tx.execute("SELECT move(%s, 1, %s)", [f"refund {receipt.scan.hex()}", receipt.cents])

    @worker.function("regret", uses=[refund])
    async def regret(payment: Payment, ctx: FunctionContext) -> None:
        receipt = await ctx.step("debit", debit, payment, compensate=refund)
        raise Failure("REGRETTED", f"paid {receipt.cents}")

    async def main():
        async with pool, Client(node.address("grpc")) as client, worker.running():
            await client.deploy(regret)
            await asyncio.to_thread(check_regret, node, database)

    asyncio.run(main())


@pytest.mark.parametrize("language", sorted({"typescript", "go"} & set(LANGUAGES)))
def test_an_inline_step_commits_once_and_is_compensated(sandbox, database, language):
    node = sandbox.dev(cluster_shards=1)
    program = ROOT / "workers/typescript/dist/conformance/postgres-function.js"
    places = node.address("grpc"), database.url("shop")
    commands = {"typescript": ["node", program, *places, "."], "go": [*COMMANDS["go"], "function", *places]}
    sandbox.spawn(language, commands[language])
    check_regret(node, database)


@pytest.fixture
def db(database):
    with ConnectionPool(database.url("shop"), min_size=1, open=True) as pool:
        yield Database(pool)


def roll_back(tx):
    raise psycopg.Rollback


@pytest.mark.parametrize("misuse", [roll_back, psycopg.Connection.commit])
def test_psycopgs_own_ways_to_end_a_transaction_are_no_success(db, database, misuse):
    @db.transaction
    def debit(cents: int, tx: psycopg.Connection) -> None:
        tx.execute("SELECT move('debit', 1, %s)", [-cents])
        misuse(tx)

    with pytest.raises(Failure) as raised:
        asyncio.run(testing.run(debit, 5))
    assert raised.value.code == "TRANSACTION_ENDED"
    assert database.run("SELECT FROM ledger UNION ALL SELECT FROM orbit.effects") == []


def test_a_body_that_does_not_fit_is_refused_at_once(db):
    async def coroutine(input, tx): ...

    with pytest.raises(TypeError, match="use async def with an AsyncConnectionPool"):
        db.transaction(coroutine)
    with pytest.raises(TypeError, match=r"a body takes \(input, tx\)"):
        db.compensation(lambda input: None)
    with pytest.raises(RuntimeError, match="runs only as a task"):
        db.transaction(lambda input, tx: None)(1)


@pytest.mark.parametrize("method", ["commit", "rollback"])
def test_a_python_body_cannot_end_its_transaction_through_the_connection(database, method):
    with ConnectionPool(database.url("shop"), min_size=1, open=True, kwargs={"autocommit": True}) as pool:

        @Database(pool).transaction
        def debit(cents: int, tx):
            getattr(tx, method)()
            tx.execute("SELECT move('', 0, %s)", [cents])

        with pytest.raises(Failure) as raised:
            asyncio.run(testing.run(debit, -5))
        assert (raised.value.code, raised.value.retryable) == ("TRANSACTION_ENDED", False)
        with pool.connection() as connection:
            getattr(connection, method)()
    assert database.run("SELECT FROM ledger") == []


def test_a_python_step_that_is_cancelled_while_it_waits_leaves_its_pool_usable(database):
    async def debit(cents: int, tx):
        await tx.execute("SELECT move('', 0, %s)", [cents])

    async def deliver_twice():
        async with AsyncConnectionPool(database.url("shop"), min_size=1, open=False) as pool:
            handler = Database(pool).transaction(debit)
            with database.connect() as rival, rival.transaction(force_rollback=True):
                rival.execute("SELECT orbit.begin_step('test', '', '', '', '-5')")
                with pytest.raises(Failure):
                    await testing.run(handler, -5, timeout=0.3)
                assert database.run("SELECT FROM pg_locks WHERE NOT granted") == []
            await testing.run(handler, -5)

    asyncio.run(deliver_twice())
    assert database.run("SELECT cents FROM ledger") == [(-5,)]


def test_a_python_body_that_idles_too_long_is_told_why(db, database):
    database.run("UPDATE orbit.settings SET idle_timeout_ms = 200")
    with pytest.raises(Failure, match="idle-in-transaction timeout"):
        asyncio.run(testing.run(db.transaction(lambda seconds, tx: time.sleep(seconds)), 1))


def test_python_exchanges_values_larger_than_a_sockets_buffer(db):
    echo = db.transaction(lambda text, tx: text)
    text = "ü" * 1_000_000
    assert [asyncio.run(testing.run(echo, text)) == text for _ in range(2)] == [True, True]
