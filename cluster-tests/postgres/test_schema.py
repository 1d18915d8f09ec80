"""orbit.sql by itself: its checks, its rights, and its protocol under races."""

import json
import random
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import psycopg
import pytest
from orbit_postgres.bank import WITHOUT_BLOCKED

INVALID = {
    "orbit.start('w', 'a b')": "execution_id must have",
    "orbit.start('w', E'a\\n')": "execution_id must have",
    "orbit.start('w', 'ü')": "execution_id must have",
    "orbit.start('w', '..')": "execution_id must have",
    "orbit.start('w', repeat('a', 201))": "execution_id must have",
    "orbit.start('w', NULL)": "execution_id must have",
    "orbit.start('', 'a')": "workflow must have",
    "orbit.start(NULL, 'a')": "workflow must have",
    "orbit.start('w', 'a', NULL)": "input is NULL",
    "orbit.start('w', 'a', to_json(repeat('ü', 1048576)))": "input has 2097154 bytes, and the limit is 2097152",
    """orbit.start('w', 'a', '"\\udc00"')""": "input has an unpaired surrogate",
    "orbit.start('w', 'a', version => '')": "version must be",
    "orbit.start('w', 'a', version => 'latest')": "or NULL for the latest",
    "orbit.start('w', 'a', version => '1.0')": "version must be",
    "orbit.start('w', 'a', priority => 6)": "priority must be",
    "orbit.start('w', 'a', fairness_key => E'\\t')": "fairness_key must have",
    "orbit.signal('a/b', 's')": "execution_id must have",
    "orbit.signal('a', repeat('s', 201))": "signal must have",
    "orbit.signal('a', 's', dedup_id => '')": "dedup_id must have",
    "orbit.signal_key('w', 's', '')": "key must have",
    "orbit.signal_key('w', 's', repeat('ü', 513))": "key must have",
    "orbit.signal_key('w', 's', 'k', ttl => '91 days')": "ttl must be",
    "orbit.prune('-1 day')": "age must not be",
    "orbit.retry(7)": "no failed request 7",
}


def test_an_invalid_request_aborts_the_callers_transaction(database):
    with database.connect("admin") as connection:
        for call, message in INVALID.items():
            with pytest.raises(psycopg.errors.InvalidParameterValue, match=message), connection.transaction():
                connection.execute("INSERT INTO orders VALUES ('o')")
                connection.execute(f"SELECT {call}")
    assert database.run("SELECT FROM orders UNION ALL SELECT FROM orbit.outbox") == []


def test_nobody_has_rights_until_they_are_granted(database):
    database.run("GRANT USAGE ON SCHEMA orbit TO PUBLIC")
    callable_functions = """SELECT proname FROM pg_proc
        WHERE pronamespace = 'orbit'::regnamespace AND has_function_privilege('relay', oid, 'EXECUTE')"""
    assert database.run(callable_functions) == []
    with database.connect("shop") as shop:
        for statement in ("SELECT FROM orbit.effects", "SELECT FROM orbit.outbox", "SELECT orbit.prune('0')"):
            with pytest.raises(psycopg.errors.InsufficientPrivilege):
                shop.execute(statement)


def test_settings_hold_only_within_the_transaction(database):
    names = ("lock_timeout", "idle_in_transaction_session_timeout", "synchronous_commit")
    with database.connect() as connection:

        def settings():
            return [connection.execute("SELECT current_setting(%s)", [name]).fetchone()[0] for name in names]

        connection.execute("SET synchronous_commit = off; SET lock_timeout = '7s'")
        with connection.transaction(force_rollback=True):
            connection.execute("SELECT orbit.begin_step('k', '', '', '', '1')")
            assert settings() == ["30s", "20s", "on"]
        assert settings() == ["7s", "0", "off"]
        with connection.transaction(force_rollback=True):
            connection.execute("SELECT orbit.start('w', 'a')")
            assert settings() == ["7s", "0", "on"]
        database.run("UPDATE orbit.settings SET lock_timeout_ms = NULL")
        with connection.transaction(force_rollback=True):
            connection.execute("SELECT orbit.begin_step('k', '', '', '', '1')")
            assert settings() == ["7s", "20s", "on"]


def test_prune_removes_only_old_and_finished_data(database):
    for key in ("old", "new"):
        database.run("SELECT orbit.finish((orbit.begin_step(%s, '', '', '', '1')).claimed, '\"secret\"')", key)
    for state in ("sent", "failed", "pending", "recent"):
        database.run("SELECT orbit.start('w', %s, '\"secret\"')", state)
    database.run("""UPDATE orbit.effects SET updated_at = now() - interval '2 days' WHERE idempotency_key = 'old';
        UPDATE orbit.outbox SET state = execution_id, finished_at = now() - interval '2 days';
        UPDATE orbit.outbox SET state = 'sent', finished_at = now() WHERE execution_id = 'recent'""")
    assert database.run("SELECT * FROM orbit.prune('1 day')") == [(1, 1)]
    effects = "SELECT idempotency_key, state, output, input_digest IS NULL FROM orbit.effects ORDER BY 1"
    assert database.run(effects) == [("new", "done", "secret", False), ("old", "done", None, True)]
    assert database.run("SELECT execution_id FROM orbit.outbox WHERE payload IS NULL") == [("sent",)]


def deliver(connection, level, key, kind, roll_back):
    """One transaction of a step or its compensation. Returns false after a conflict."""
    request = json.dumps({"idempotency_key": str(key), "unknown": True})
    begin, argument, cents = {
        "step": ("orbit.begin_step(%s, '', '', '', '1')", str(key), -1),
        "compensation": ("orbit.begin_compensation('', '', %s)", request, 1),
    }[kind]
    try:
        with connection.transaction(force_rollback=roll_back):
            connection.execute(f"SET TRANSACTION ISOLATION LEVEL {level}")
            if claimed := connection.execute(f"SELECT claimed FROM {begin}", [argument]).fetchone()[0]:
                connection.execute("SELECT move('', %s, %s), orbit.finish(%s, '1')", [key, cents, claimed])
    except psycopg.errors.SerializationFailure:
        return False
    except psycopg.DatabaseError as error:
        assert "ALREADY_COMPENSATED" in str(error)
    return True


def race(database, level):
    """Races two steps with two compensations for each of 100 keys. Returns the number of wrong balances."""
    source = random.Random(1)

    def run(connection, key, kind, rollbacks):
        for _ in range(rollbacks):
            deliver(connection, level, key, kind, True)
        assert any(deliver(connection, level, key, kind, False) for _ in range(100))

    with ExitStack() as stack, ThreadPoolExecutor(4) as pool:
        connections = [stack.enter_context(database.connect()) for _ in range(4)]
        for key in range(100):
            kinds = source.sample(["step", "compensation"] * 2, 4)
            list(pool.map(run, connections, [key] * 4, kinds, source.choices(range(3), k=4)))
    return database.value("SELECT count(*) FROM wallets WHERE cents <> 0")


@pytest.mark.parametrize("level", ["READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"])
def test_racing_steps_and_compensations_leave_nothing(database, level):
    assert race(database, level) == 0
    assert database.run("SELECT DISTINCT state FROM orbit.effects ORDER BY 1") == [("blocked",), ("undone",)]


def test_that_race_leaves_debits_without_the_blocked_state(database):
    database.run(WITHOUT_BLOCKED)
    assert race(database, "READ COMMITTED") > 0
