"""Tasks and inline steps whose writes to PostgreSQL commit once. Needs the extra `postgres`, and `orbit.sql`.

The protocol is in the SQL functions. An attempt is: BEGIN, `orbit.begin_…`, the body, `orbit.finish`, COMMIT.
The statements on each side of the body share a round trip, so an attempt has as many as a plain transaction.
"""

import asyncio
import functools
import inspect
import random
import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any, NoReturn

import psycopg
from psycopg import generators
from psycopg.abc import PQGen
from psycopg.pq import ExecStatus
from psycopg.pq.abc import PGresult
from psycopg_pool import AsyncConnectionPool, ConnectionPool

from . import _annotations, _handler, _json
from ._context import Context, current_context
from ._errors import Failure
from ._functions import hints

__all__ = ["Database"]

_Connection = psycopg.Connection[Any] | psycopg.AsyncConnection[Any]
_Statement = tuple[str, list[str]]

MAX_REPEATS = 10
MAX_CAUSES = 32
BEGIN_STEP = "SELECT claimed, stored FROM orbit.begin_step($1, $2, $3, $4, $5)"
BEGIN_COMPENSATION = "SELECT claimed, stored FROM orbit.begin_compensation($1, $2, $3)"
FINISH = "SELECT orbit.finish($1, $2)"
# SQLSTATEs.
CONFLICTS = ("40001", "40P01")
ABORTED = "25P02"
REFUSED = "OR001"
REFUSED_UNKNOWN = "OR002"
REFUSAL = re.compile(r"orbit: (\w+): (.*)")


class Database:
    """Wraps bodies of the form `(input, tx)`: `async def` with an `AsyncConnectionPool`, `def` with a `ConnectionPool`.

    A body must leave its transaction open and its input unchanged. It runs again after a serialization failure or a
    deadlock, up to ten times per attempt. `orbit_sdk.current_context()` returns its context.
    """

    def __init__(self, pool: AsyncConnectionPool[Any] | ConnectionPool[Any]) -> None:
        if not isinstance(pool, AsyncConnectionPool | ConnectionPool):
            raise TypeError(f"Database takes a pool of psycopg_pool; got {type(pool).__name__}")
        self._pool = pool

    def transaction[In, Out](self, body: Callable[[In, Any], Out]) -> Callable[[In], Out]:
        """A handler whose writes through `tx` commit once per idempotency key. A repeat returns the stored output."""
        return self._wrap(body, _Attempt, inspect.Parameter.empty)

    def compensation[Out](self, body: Callable[[Any, Any], Out]) -> Callable[[Any], Out]:
        """A handler that undoes a `transaction` once. Its input needs the step's `idempotency_key` and `unknown`.

        The body receives the step's stored output. If the step has not committed, it is blocked instead.
        """
        return self._wrap(body, _CompensationAttempt, Any)

    def _wrap(self, body: Callable[..., Any], kind: type[_Attempt], input_type: Any) -> Callable[[Any], Any]:
        pool = self._pool
        signature = _annotations.signature(body)
        if not _handler._accepts(signature, 2):
            raise TypeError(f"a body takes (input, tx), but {body!r} takes {signature}")
        if inspect.iscoroutinefunction(body) != isinstance(pool, AsyncConnectionPool):
            raise TypeError(f"{body!r}: use async def with an AsyncConnectionPool, and def with a ConnectionPool")

        if isinstance(pool, AsyncConnectionPool):

            async def handle_async(input: Any) -> Any:
                return await _run_async(pool, kind(body, input))

            handler: Any = handle_async
        else:

            def handle(input: Any) -> Any:
                return _run(pool, kind(body, input))

            handler = handle
        # Workers and functions read the types of the input and output from this signature.
        first = next(iter(signature.parameters.values()))
        if input_type is not inspect.Parameter.empty:
            first = first.replace(annotation=input_type)
        functools.update_wrapper(handler, body)
        handler.__signature__ = signature.replace(parameters=[first])
        return handler  # type: ignore[no-any-return]


class _Attempt:
    """Everything about one attempt of a step that is the same with both kinds of pool."""

    def __init__(self, body: Callable[..., Any], input: Any) -> None:
        if (context := current_context()) is None:
            raise RuntimeError("a wrapped body runs only as a task, as ctx.step(…), or in orbit_sdk.testing.run")
        self.context: Context = context
        self.body = body
        self.input = input
        self.is_committing = False
        self._repeats = 0

    def claim(self) -> _Statement:
        ctx = self.context
        return BEGIN_STEP, [ctx.idempotency_key, ctx.task, ctx.execution_id, ctx.step_id, ctx._source.payload.decode()]

    def begin(self, tx: _Connection) -> PQGen[tuple[str, str]]:
        """Returns the claimed key and the stored output. Each is empty if it is NULL."""
        level = f" ISOLATION LEVEL {tx.isolation_level.name.replace('_', ' ')}" if tx.isolation_level else ""
        access = {None: "", True: " READ ONLY", False: " READ WRITE"}[tx.read_only]
        _, row = yield from _exchange(tx, [(f"BEGIN{level}{access}", []), self.claim()])
        claimed, stored = ((row.get_value(0, column) or b"").decode(tx.info.encoding) for column in (0, 1))
        return claimed, stored

    def commit(self, tx: _Connection, *statements: _Statement) -> PQGen[None]:
        self.is_committing = True
        yield from _exchange(tx, [*statements, ("COMMIT", [])])

    def argument(self, stored: str) -> Any:
        return self.input

    def load(self, stored: str) -> Any:
        blobs = self.context._source.blobs
        return _handler._load(stored.encode(), blobs) if blobs else _json.parse(stored.encode())

    def encode(self, value: Any) -> str:
        output = _handler._output(value, self.context, self.context._source.blobs)
        if output.deferred:
            message = "a transaction cannot defer its task, because a repeat would complete it; rolled back"
            raise Failure("INVALID_OUTPUT", message, retryable=False, unknown=True)
        return output.json.decode()

    async def off_loop(self, convert: Callable[[Any], Any], value: Any) -> Any:
        """A conversion blocks if it uses the blob store."""
        return await asyncio.to_thread(convert, value) if self.context._source.blobs else convert(value)

    def delay_after(self, error: Exception) -> float:
        """The seconds until the next repeat. Raises the task's failure if there is none."""
        was_committing = self.is_committing
        self.is_committing = False
        if isinstance(error, psycopg.Rollback):
            _refuse_end()
        cause = _database_error(error)
        state = (cause.sqlstate or "") if cause else ""
        if state in CONFLICTS and self._repeats < MAX_REPEATS:
            self._repeats += 1
            return random.uniform(0, 2**self._repeats) / 1000
        if state in (REFUSED, REFUSED_UNKNOWN) and (refusal := REFUSAL.search(str(cause))):
            raise Failure(refusal[1], refusal[2], retryable=False, unknown=state == REFUSED_UNKNOWN) from error
        if state == ABORTED:
            message = "the body went on after an SQL error; let the error propagate, or use a savepoint"
            raise Failure("TRANSACTION_ABORTED", message, unknown=True) from error
        if was_committing and state[:2] in ("", "08", "57"):
            raise Failure("COMMIT_UNKNOWN", f"the connection broke during COMMIT: {error}", unknown=True) from error
        raise error


class _CompensationAttempt(_Attempt):
    def claim(self) -> _Statement:
        ctx = self.context
        return BEGIN_COMPENSATION, [ctx.execution_id, ctx.step_id, ctx._source.payload.decode()]

    def argument(self, stored: str) -> Any:
        decode = hints.decoder(hints.input_type(self.body))
        try:
            return decode(self.load(stored), "the step's stored output")
        except ValueError as error:
            raise Failure("INVALID_INPUT", str(error), retryable=False) from error


async def _run_async(pool: AsyncConnectionPool[Any], attempt: _Attempt) -> Any:
    while True:
        try:
            async with pool.connection() as tx:
                with _guard(tx):
                    claimed, stored = await tx.wait(attempt.begin(tx))
                    if not claimed:
                        output = await attempt.off_loop(attempt.load, stored)
                        await tx.wait(attempt.commit(tx))
                        return output
                    output = await attempt.body(await attempt.off_loop(attempt.argument, stored), tx)
                    result = await attempt.off_loop(attempt.encode, output)
                    async with tx.lock:
                        await tx.wait(attempt.commit(tx, (FINISH, [claimed, result])))
                    return output
        except Exception as error:  # noqa: BLE001 - raised again unless it is a conflict
            await asyncio.sleep(attempt.delay_after(error))


def _run(pool: ConnectionPool[Any], attempt: _Attempt) -> Any:
    while True:
        try:
            with pool.connection() as tx, _guard(tx):
                claimed, stored = tx.wait(attempt.begin(tx))
                if not claimed:
                    output = attempt.load(stored)
                    tx.wait(attempt.commit(tx))
                    return output
                output = attempt.body(attempt.argument(stored), tx)
                result = attempt.encode(output)
                with tx.lock:
                    tx.wait(attempt.commit(tx, (FINISH, [claimed, result])))
                return output
        except Exception as error:  # noqa: BLE001 - raised again unless it is a conflict
            attempt.context.sleep(attempt.delay_after(error))


def _exchange(tx: _Connection, statements: list[_Statement]) -> PQGen[list[PGresult]]:
    """Runs statements in one round trip, for `tx.wait`. Postgres skips those after an error.

    This drives libpq's pipeline mode directly, because `tx.pipeline()` costs more CPU than the round trips it saves.
    One string of statements would need literals, which would put inputs and outputs into the server's error log.
    """
    pgconn = tx.pgconn
    encoding = tx.info.encoding
    encoded = [(query.encode(), [value.encode(encoding) for value in values]) for query, values in statements]
    results: list[PGresult] = []
    try:
        pgconn.enter_pipeline_mode()
        for query, values in encoded:
            pgconn.send_query_params(query, values)
        pgconn.pipeline_sync()
        yield from generators.send(pgconn)
        for _ in range(len(statements) + 1):
            results += yield from generators.fetch_many(pgconn)
        pgconn.exit_pipeline_mode()
    except psycopg.OperationalError:
        _raise_first_error(results, encoding)  # The server may have said why it closed the connection.
        raise
    _raise_first_error(results, encoding)
    return results[: len(statements)]


def _raise_first_error(results: list[PGresult], encoding: str) -> None:
    for result in results:
        if result.status == ExecStatus.FATAL_ERROR:
            raise psycopg.errors.error_from_result(result, encoding)


@contextmanager
def _guard(tx: _Connection) -> Iterator[None]:
    """Refuses `tx.commit()` and `tx.rollback()`, and keeps a connection with half an exchange out of the pool."""
    vars(tx).update(commit=_refuse_end, rollback=_refuse_end)
    try:
        yield
    finally:
        del tx.commit, tx.rollback
        if tx.pgconn.pipeline_status:
            tx.pgconn.finish()


def _refuse_end() -> NoReturn:
    message = "the body tried to end its transaction; return to commit, or raise a Failure to roll back"
    raise Failure("TRANSACTION_ENDED", message, retryable=False, unknown=True)


def _database_error(error: BaseException | None) -> psycopg.Error | None:
    for _ in range(MAX_CAUSES):
        if error is None or isinstance(error, psycopg.Error):
            return error
        error = error.__cause__
    return None
